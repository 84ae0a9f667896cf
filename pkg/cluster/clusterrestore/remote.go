package clusterrestore

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
)

// decide makes the decision on the machine that has the snapshot. It sets *b.Routine.
func (req *Request) decide(ctx context.Context, b noderestore.Basis) (_ noderestore.Decision, notes []string, _ error) {
	r := req.Remote
	if r == nil {
		b.File = req.File
		return noderestore.Decide(ctx, b)
	}

	b.Snapshot = r.File.Path
	ctx = wrapping.AssumeSums(ctx, b.Snapshot, wrapping.Sums{Database: r.SHA256})
	d, err := nodeapi.On(r.Node).Decide(ctx, b)
	if err == nil && d.Decision.Snapshot.SHA256 != r.SHA256 {
		err = hint.New(fmt.Errorf("%w: %s", snapshot.ErrChanged, r.Name), "wait until the program that writes the file has finished")
	}

	d.Decision.Snapshot.Path = r.Name
	*b.Routine = d.Routine
	return d.Decision, d.Notes, err
}

// machinesInSnapshot returns the control-plane machines that the snapshot contains, and whether they are known.
func (o *Options) machinesInSnapshot(ctx context.Context) (all []contents.Machine, known bool) {
	switch {
	case o.Remote != nil:
		return o.Remote.Machines, true
	case o.File == nil:
		return nil, false
	}
	all, err := contents.MachinesIn(ctx, o.File)
	return all, err == nil
}
