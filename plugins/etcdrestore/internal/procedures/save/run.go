package save

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
)

// Result describes a snapshot on this machine.
type Result struct {
	nodeapi.Saved
	Hash uint32 // as in etcdutl snapshot status
}

// Run lets the node make the snapshot, and downloads it into a new file. No copy stays on the node.
func (p *Plan) Run(ctx context.Context, f *fleet.Fleet, path string) (*Result, error) {
	n := f.Named(p.Node.Host)
	if n == nil {
		return nil, hint.New(fmt.Errorf("%w: %s", fleet.ErrNotConnected, p.Node.Name), "check the status: %s", f.Command("status"))
	}
	f.Say("source: %s; %s", p.Node.Name, p.Why)
	if p.base != "" || p.baseFrom != nil {
		defer f.Sweep(context.WithoutCancel(ctx))
		if err := p.sendBase(ctx, f, n, filepath.Dir(path)); err != nil {
			return nil, err
		}
	}
	loan := f.NewLoan(n)
	defer loan.Drop(ctx)
	if err := loan.Make(ctx, p.Request, f.Warnings()); err != nil {
		if reason.Has(err, reason.EtcdUnreachable) && reason.Has(err, reason.NoAnswer) { // the hint of the node is a restart, which brings no quorum
			err = hint.New(err, "an etcd that starts without a quorum does not answer; see the next steps: %s", f.Command("status"))
		}
		return nil, err
	}
	r := &Result{Saved: loan.Saved}
	if s := r.Salvage; s != nil { // the node has only seen its own log
		s.Complete = s.Complete || p.complete && !s.V2Keys && s.Loss == nil && s.Lost == ""
		r.Complete = s.Complete
	}
	err := loan.Fetch(ctx, p.Node.Name, path, func(part string) error {
		status, err := ReadStatus(ctx, part)
		if err == nil {
			r.Hash, r.TotalKey = status.Hash, status.TotalKey
		}
		return err
	})
	return r, err
}

// sendBase copies the base to a node. The snapshot of another member is kept in dir meanwhile.
func (p *Plan) sendBase(ctx context.Context, f *fleet.Fleet, to transport.Node, dir string) error {
	path := p.base
	if p.baseFrom != nil {
		temp, err := os.MkdirTemp(dir, "etcd-base-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(temp)
		path = filepath.Join(temp, "base.db")
		// Later entries may differ from those in the elected log.
		first := chooser{}.stopped(p.baseFrom, "its database is the base", string(salvage.TailCommitted))
		if _, err := first.Run(ctx, f, path); err != nil {
			return err
		}
	}
	file, err := transport.OpenFile(ctx, path)
	if err != nil {
		return err
	}
	p.Request.Base, err = f.Send(ctx, to, file)
	return err
}

// ReadStatus reads the status of a snapshot whose hash was already checked.
func ReadStatus(ctx context.Context, file string) (*snapshot.Status, error) {
	f, err := snapshot.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.ReadStatus(ctx, snapshot.StatusOptions{})
}
