package fleet

import (
	"context"
	"crypto/rand"
	"io"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Loan is a snapshot that a node makes for this workstation. The workstation chooses its name, so that it can remove
// the snapshot even if the answer of the node is lost.
type Loan struct {
	nodeapi.Saved // set by Make
	Node          transport.Node

	fleet   *Fleet
	name    string
	dropped bool
}

// NewLoan returns a loan from a node. The caller has to call Drop.
func (f *Fleet) NewLoan(from transport.Node) *Loan {
	return &Loan{Node: from, fleet: f, name: strings.ToLower(rand.Text())}
}

// Make lets the node make the snapshot. warnings may be nil.
func (l *Loan) Make(ctx context.Context, r nodeapi.SaveRequest, warnings io.Writer) (err error) {
	r.Name = l.name
	l.Saved, err = nodeapi.On(l.Node).Save(ctx, r, warnings)
	return err
}

// Sums returns the hashes that the node has computed while it made the snapshot.
func (l *Loan) Sums() snapshot.Sums { return snapshot.Sums{Database: l.SHA256, File: l.File.SHA256} }

// Keep stores the snapshot among the node's uploads, where it stays after Drop.
func (l *Loan) Keep(ctx context.Context) (UploadSource, error) {
	lent := transport.File{Path: l.File.Path, Size: l.File.Size, SHA256: l.File.SHA256}
	file, err := nodeapi.On(l.Node).Import(ctx, nodeapi.ImportRequest{File: lent, Hashed: true})
	file.Urgent = l.fleet.Urgent
	return UploadSource{File: file, Node: l.Node}, err
}

// CopyTo returns the path of the snapshot on a node. Another node gets it as an upload, which stays after Drop.
func (l *Loan) CopyTo(ctx context.Context, plane *topology.ControlPlane, to transport.Node) (string, error) {
	if to == l.Node {
		return l.File.Path, nil
	}

	source, err := l.Keep(ctx)
	if err != nil {
		return "", err
	}

	progress, over := l.fleet.ShowCopy("to "+to.Name(), l.File.Size)
	defer over()
	paths, err := Distribute(ctx, map[string]transport.Node{to.Name(): to}, source, DistributeOptions{
		Progress: progress,
		Address:  func(n transport.Node) string { return AddressOf(plane, n.Name()) },
		Warn:     func(err error) { l.fleet.Say("warning: %v", err) },
	})
	return paths[to.Name()], err
}

// dropTimeout limits how long the removal of a snapshot from a node may delay the exit after Ctrl-C.
const dropTimeout = 15 * time.Second

// Drop removes the snapshot from the node, even after Ctrl-C. It does nothing if l is nil, or was dropped before.
func (l *Loan) Drop(ctx context.Context) {
	if l == nil || l.dropped {
		return
	}
	l.dropped = true
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	if err := nodeapi.On(l.Node).Drop(ctx, l.name); err != nil {
		l.fleet.Say("warning: a copy of the snapshot may be left on %s: %v; remove it: %s", l.Node.Name(), err, hint.Plugin("cleanup").For(l.fleet))
	}
}
