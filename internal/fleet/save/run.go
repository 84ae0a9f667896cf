package save

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/fleet"
	"github.com/etcd-restore/etcd-restore/internal/hint"
	"github.com/etcd-restore/etcd-restore/internal/nodeapi"
	"github.com/etcd-restore/etcd-restore/internal/reason"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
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
		s.Complete = s.Complete || p.complete && !s.V2Keys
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

// ReadStatus reads the status of a snapshot whose hash was already checked.
func ReadStatus(ctx context.Context, file string) (*snapshot.Status, error) {
	f, err := snapshot.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.ReadStatus(ctx, snapshot.StatusOptions{})
}
