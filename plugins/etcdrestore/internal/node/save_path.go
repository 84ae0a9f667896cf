package node

import (
	"context"
	"io"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
)

// savePath creates the snapshot from a data directory that the user has named, or copies a snapshot file.
func (o *NodeSaveOptions) savePath(ctx context.Context) error {
	from := o.Locate(o.path)
	if info, err := os.Stat(from); err == nil && info.IsDir() {
		return o.salvageFrom(ctx, salvage.Source{Dir: from}, o.path)
	}

	in := &snapshot.Input{Path: from, SkipHashCheck: true}
	defer in.Close()
	file, err := in.Verify(ctx, nil)
	if err != nil {
		return err
	}
	defer file.Close()

	status, err := file.ReadStatus(ctx, snapshot.StatusOptions{})
	if err != nil {
		return err
	}

	saved := nodeapi.Saved{
		Path: o.path, From: nodeapi.FromFile, Revision: status.Revision, TotalKey: status.TotalKey, Size: status.TotalSize,
		Kubernetes: status.Kubernetes, Warnings: []string{},
	}
	if saved.SHA256, _, err = file.Digest(ctx); err != nil {
		return err
	}

	if err := copyFile(ctx, from, o.File); err != nil {
		return err
	}
	if err := file.Unchanged(); err != nil {
		return err
	}
	if saved.File, err = o.lent(ctx, file.FileSHA256()); err != nil {
		return err
	}
	return o.PrintDone(o.Streams, "saved "+o.File, results.SavedReport{TypeMeta: cli.Kind("NodeSnapshot"), Program: o.Program, Saved: saved})
}

// copyFile copies a file to a new one, which appears when it is complete.
func copyFile(ctx context.Context, from, to string) error {
	if err := durable.CheckTarget(to, false); err != nil {
		return err
	}

	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}

	out, err := durable.Create(to)
	if err != nil {
		return err
	}
	defer out.Discard()

	if err := out.Begin(info.Size()); err != nil {
		return err
	}
	if _, err := io.Copy(out, transport.UnlessDone(ctx, in)); err != nil {
		return err
	}
	if err := out.Sync(); err != nil {
		return err
	}
	return out.Publish(false)
}
