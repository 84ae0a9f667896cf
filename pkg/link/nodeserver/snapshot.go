package nodeserver

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
)

// input returns a snapshot of the node as this process finds it.
func (s Server) input(in snapshot.Input) *snapshot.Input {
	in.Path = s.Locate(in.Path)
	return &in
}

func (s Server) describe(ctx context.Context, r nodeapi.DescribeRequest) (d nodeapi.Description, err error) {
	in := s.input(r.Snapshot)
	defer in.Close()
	file, err := in.Verify(ctx, nil)
	if err != nil {
		return nodeapi.Description{Missing: errors.Is(err, fs.ErrNotExist)}, err
	}
	defer file.Close()

	if d.SHA256, _, err = file.Digest(ctx); err != nil {
		return d, err
	}
	d.File = transport.File{Size: file.Content().Size(), SHA256: file.FileSHA256()}
	if d.File.SHA256 == "" { // the other nodes get the wrapped file
		if d.File, err = transport.OpenFile(ctx, in.Path); err != nil {
			return d, err
		}
	}

	source, err := evidence.Of(file)
	if err != nil {
		return d, err
	}
	d.File.Path = r.Snapshot.Path
	d.Revision = source.Changed()
	d.Index = source.ConsistentIndex

	if err := d.Read(ctx, file, r.Downgrade); err != nil {
		return d, err
	}
	return d, file.Unchanged()
}

func (s Server) decide(ctx context.Context, r nodeapi.DecideRequest) (d nodeapi.Decided, err error) {
	in := s.input(r.Snapshot)
	defer in.Close()
	d.Decided, err = noderestore.Decide(ctx, in, r.Basis)
	d.NoDowngrade = errors.Is(err, downgrade.ErrRefused)
	for _, notes := range [][]string{d.Notes, d.Routine.Always, d.Routine.IfOwn} {
		for i, note := range notes {
			notes[i] = s.withoutRoot(note)
		}
	}
	return d, err
}

func (s Server) has(_ context.Context, sum string) (bool, error) {
	if err := (transport.File{SHA256: sum}).Check(); err != nil {
		return false, err
	}
	_, err := os.Lstat(filepath.Join(s.Uploads(), sum+".db"))
	return err == nil, nil
}

func (s Server) importFile(ctx context.Context, r nodeapi.ImportRequest) (transport.File, error) {
	f := r.File
	files, err := agent.OpenStore(s.Uploads())
	if err != nil {
		return f, err
	}
	defer files.Close()
	f.Path = s.Locate(f.Path)
	f.Path, err = files.Import(ctx, f, r.Hashed)
	return f, err
}

func (s Server) export(ctx context.Context, r nodeapi.ExportRequest) (nodeapi.Exported, error) {
	if err := savefile.CheckDisk(ctx, s.RootFS, r.To); err != nil {
		return nodeapi.Exported{}, err
	}
	dir, name := filepath.Split(r.To)
	target := savefile.Target{Path: filepath.Join(s.Locate(dir), name), Force: r.Force, Member: r.Member}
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
	status, err := savefile.ReadStatus(ctx, from)
	if err != nil {
		return nodeapi.Exported{}, err
	}
	file, err := transport.OpenFile(ctx, to)
	return nodeapi.Exported{Hash: status.Hash, Size: file.Size, SHA256: file.SHA256}, err
}

func (s Server) compare(_ context.Context, r nodeapi.CompareRequest) (transport.BlockChanges, error) {
	file, err := s.openLent(r.Name)
	if err != nil {
		return transport.BlockChanges{}, err
	}
	defer file.Close()
	return transport.CompareBlocks(file, r.Sums)
}
