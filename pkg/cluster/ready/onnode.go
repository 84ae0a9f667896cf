package ready

import (
	"context"
	"errors"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// errOnNode is why the stored files are not tried: they would have to be sent to the node.
var errOnNode = errors.New("the PKI backup is only tested if the snapshot is on this machine")

// node returns the node that has the backup, or "".
func (b *Backup) node() string {
	at, _ := notation.ParseNodePath(b.Name)
	return at.Node
}

// readOnNode lets the node verify the backup. It returns the snapshot, or nil if it has set Err.
func (b *Backup) readOnNode(ctx context.Context, nodes *fleet.Fleet, plane *topology.ControlPlane) *clusterrestore.Source {
	begun := time.Now()
	source := clusterrestore.NewSource(snapshot.Input{Path: b.Name}, nil)
	if b.Err = source.OpenOnNode(ctx, nodes, plane, false); b.Err != nil {
		return nil
	}
	if b.Err = source.CheckSound(); b.Err != nil {
		return nil
	}
	s := source.Described
	b.Path = b.Name
	b.Until = s.Taken
	b.Undated = s.Undated
	b.Took = time.Since(begun)
	for _, m := range s.Members {
		b.Members = append(b.Members, m.ID)
	}
	return source
}

// downloaded is the local copy of a backup on a node.
const downloaded = "downloaded.db"

// download returns the command that creates the file downloaded.
func (f *Facts) download() string {
	return hint.Plugin("save", downloaded).Flag("node", f.Backup.Name).For(f.Commands)
}

// localAccess is like access, for a command that cannot read the backup on a node.
func (f *Facts) localAccess() Step {
	if f.needsCopy() && f.hasOutsideCopy() {
		return f.access(f.Copy)
	}
	if f.needsCopy() {
		const text = "You need the copy " + inventory.CopyDir + ", because the backup is on the nodes. This command makes it, but only before they are lost."
		return Step{text, []string{f.onNodes(f.copyCommand())}}
	}
	if node := f.Backup.node(); node != "" {
		return Step{"Download the backup while " + node + " is reachable.", []string{f.onNodes(hint.Plugin("save", downloaded).Flag("node", f.Backup.Name))}}
	}
	return f.access(f.Backup)
}

// copyName returns the copy that replaces an archive on a node.
func (f *Facts) copyName() string {
	if f.hasOutsideCopy() {
		return f.Copy.Name
	}
	return inventory.CopyDir
}

// localSource returns the backup as an argument, after localAccess.
func (f *Facts) localSource() string {
	if f.needsCopy() {
		return notation.ShellWord(f.copyName())
	}
	if f.Backup.node() != "" {
		return downloaded
	}
	return f.source()
}
