package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/save"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// newCmdNodeSnapshot returns the command "node snapshot".
func newCmdNodeSnapshot(n *NodeOptions) *cobra.Command {
	o := snapshotOptions{n}
	actions := map[string]func(context.Context) error{
		nodeapi.SnapshotDescribe:    answering(n, o.describe),
		nodeapi.SnapshotDecide:      answering(n, o.decide),
		nodeapi.SnapshotKeys:        answering(n, o.keys),
		nodeapi.SnapshotObjects:     answering(n, o.objects),
		nodeapi.SnapshotNodesBefore: answering(n, o.nodesBefore),
		nodeapi.SnapshotHas:         answering(n, o.has),
		nodeapi.SnapshotImport:      answering(n, o.importFile),
		nodeapi.SnapshotExport:      answering(n, o.export),
		nodeapi.SnapshotCompare:     answering(n, o.compare),
	}

	return &cobra.Command{
		Use:    "snapshot ACTION",
		Hidden: true,
		Short:  "Read or copy a snapshot on this node for a workstation",
		Args:   command.Between(1, 1, "one ACTION"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if actions[args[0]] == nil {
				return command.UsageError(cmd, fmt.Errorf("%q is not an action", args[0]))
			}
			return actions[args[0]](cmd.Context())
		},
	}
}

// answering returns a function that reads a request from standard input, and prints the answer, also with an error.
func answering[R, A any](o *NodeOptions, action func(context.Context, R) (A, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		var request R
		in := bounded.Reader(snapshot.Interruptible(ctx, o.Streams.In), bounded.NodeMessage)
		if err := json.NewDecoder(in).Decode(&request); err != nil {
			return fmt.Errorf("read the request: %w", err)
		}
		answer, err := action(ctx, request)
		writeErr := output.WriteJSON(o.Streams.Out, answer)
		if err != nil {
			return o.asOnNode(err)
		}
		return writeErr
	}
}

type snapshotOptions struct{ *NodeOptions }

func (o snapshotOptions) describe(ctx context.Context, r nodeapi.DescribeRequest) (d nodeapi.Description, err error) {
	ctx = wrapping.AssumeSums(ctx, o.locate(r.Path), r.Hashed)
	file, err := clusterrestore.OpenSnapshot(ctx, clusterrestore.Choices{Snapshot: o.locate(r.Path), SkipHashCheck: r.SkipHashCheck}, nil)
	if err != nil {
		return nodeapi.Description{Missing: errors.Is(err, fs.ErrNotExist)}, err
	}
	defer file.Close()

	if d.SHA256, _, err = file.Digest(ctx); err != nil {
		return d, err
	}
	if d.File, err = clusterrestore.AsFile(ctx, file); err != nil {
		return d, err
	}

	source, err := evidence.Of(file)
	if err != nil {
		return d, err
	}
	d.File.Path = r.Path
	d.Revision = source.Changed()
	d.Index = source.ConsistentIndex

	if err := d.Read(ctx, file, r.Downgrade); err != nil {
		return d, err
	}
	return d, file.Unchanged()
}

func (o snapshotOptions) decide(ctx context.Context, r nodeapi.DecideRequest) (d nodeapi.Decided, err error) {
	b := r.Basis
	b.Snapshot = o.locate(b.Snapshot)
	b.File = nil
	b.ReadElsewhere = true
	b.Routine = &d.Routine
	d.Decision, d.Notes, err = noderestore.Decide(wrapping.AssumeSums(ctx, b.Snapshot, r.Hashed), b)
	d.NoDowngrade = errors.Is(err, downgrade.ErrRefused)
	for _, notes := range [][]string{d.Notes, d.Routine.Always, d.Routine.IfOwn} {
		for i, note := range notes {
			notes[i] = o.withoutRoot(note)
		}
	}
	return d, err
}

func (o snapshotOptions) has(_ context.Context, sum string) (bool, error) {
	if err := (transport.File{SHA256: sum}).Check(); err != nil {
		return false, err
	}
	_, err := os.Lstat(filepath.Join(o.uploads(), sum+".db"))
	return err == nil, nil
}

func (o snapshotOptions) importFile(ctx context.Context, r nodeapi.ImportRequest) (transport.File, error) {
	f := r.File
	files, err := agent.OpenStore(o.uploads())
	if err != nil {
		return f, err
	}
	defer files.Close()
	f.Path = o.locate(f.Path)
	f.Path, err = files.Import(wrapping.AssumeSums(ctx, f.Path, r.Hashed), f)
	return f, err
}

func (o snapshotOptions) export(ctx context.Context, r nodeapi.ExportRequest) (nodeapi.Exported, error) {
	dir, name := filepath.Split(r.To)
	target := savefile.Target{Path: filepath.Join(o.locate(dir), name), Force: r.Force, Member: r.Member}
	saved, err := target.Copy(ctx, r.File.Path, r.File.SHA256)
	switch {
	case errors.Is(err, durable.ErrExists) && target.Holds(ctx, r.File.Path): // the request was repeated
		return describeExport(ctx, r.File.Path, target.Path)
	case err != nil:
		return nodeapi.Exported{}, err
	case saved.Converted != nil:
		return nodeapi.Exported{Hash: saved.Hash, Size: saved.Converted.Size, SHA256: saved.Converted.SHA256}, nil
	}
	return nodeapi.Exported{Hash: saved.Hash, Size: r.File.Size, SHA256: r.File.SHA256}, nil
}

// describeExport returns the answer for a file that an earlier request has written.
func describeExport(ctx context.Context, from, to string) (nodeapi.Exported, error) {
	status, err := save.ReadStatus(ctx, from)
	if err != nil {
		return nodeapi.Exported{}, err
	}
	file, err := transport.OpenFile(ctx, to)
	return nodeapi.Exported{Hash: status.Hash, Size: file.Size, SHA256: file.SHA256}, err
}

func (o snapshotOptions) compare(_ context.Context, r nodeapi.CompareRequest) (transport.BlockChanges, error) {
	file, err := o.openLent(r.Name)
	if err != nil {
		return transport.BlockChanges{}, err
	}
	defer file.Close()
	return transport.CompareBlocks(file, r.Sums)
}
