package clusterrestore

import (
	"context"
	"errors"
	"os"
	"path"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// upload copies the snapshot to the nodes in the background.
type upload struct {
	passing chan struct{} // closed when the nodes begin to pass the file on, which they may never do
	done    chan struct{} // closed at the end
	err     error         // valid after done is closed
	cancel  context.CancelFunc
}

// beginUpload sends the snapshot to the nodes that need it, and sets d.release meanwhile. The caller has to call stop.
func (d *driver) beginUpload(ctx context.Context, p *Plan, source fleet.UploadSource) *upload {
	d.Progress.Phase("upload")
	ctx, cancel := context.WithCancel(ctx)
	u := &upload{passing: make(chan struct{}), done: make(chan struct{}), cancel: cancel}
	options := fleet.DistributeOptions{Address: p.address, Progress: d.Progress, Warn: d.Progress.Warn}
	if d.StopFirst {
		options.Passing = func() { close(u.passing) }
	}

	go func() {
		var reading sync.WaitGroup
		reading.Go(func() { d.release = p.leaseRelease(ctx) })
		_, u.err = fleet.Distribute(ctx, p.receivers(), source, options)
		reading.Wait()
		close(u.done)
		d.Wake()
	}()
	return u
}

// awaitJobs waits until the jobs may start. For a cluster that is down, that is as soon as one node has the snapshot. It is not
// earlier, because the workstation's link can be slow or break, and the nodes would then wait with everything stopped.
func (u *upload) awaitJobs() error {
	select {
	case <-u.passing:
		return nil
	case <-u.done:
		return u.err
	}
}

// ended reports whether the upload has ended, and returns its error. It does not wait.
func (u *upload) ended() (bool, error) {
	select {
	case <-u.done:
		return true, u.err
	default:
		return false, nil
	}
}

// stop cancels the upload, and waits for its end.
func (u *upload) stop() {
	u.cancel()
	<-u.done
}

// sendPlans sends each node its plan, and creates the jobs. Nodes without an etcd do not get the snapshot.
func (d *driver) sendPlans(ctx context.Context, p *Plan, snapshot transport.File) error {
	temp, err := scratch.New("")
	if err != nil {
		return err
	}
	defer temp.Discard()

	receivers := p.receivers()
	var mu sync.Mutex
	failed := each(d.names, func(name string) (err error) {
		plan, err := d.writePlan(ctx, p, name, temp)
		if err != nil {
			return err
		}

		plan.Urgent = p.Urgent
		job := nodeapi.Restore{Ignore: p.Request.Ignore, Settings: d.Settings}
		if job.Plan, err = transport.Send(ctx, d.nodes[name], plan, nil); err != nil {
			return err
		}
		if receivers[name] != nil {
			job.Snapshot = path.Join(path.Dir(job.Plan), snapshot.StoredName())
		}

		mu.Lock()
		defer mu.Unlock()
		d.jobs[name] = job.Job(jobName(d.run))
		d.checks[name] = nodeapi.PlanRequest{Plan: job.Plan, Snapshot: job.Snapshot, Ignore: p.Request.Ignore}
		return nil
	})
	return errors.Join(inOrder(failed)...)
}

// receivers returns the nodes that need the snapshot.
func (p *Plan) receivers() Nodes {
	nodes := Nodes{}
	for _, name := range p.Names() {
		if p.hasEtcd(name) || p.Decision.Downgrade != "" { // the snapshot also shows the old manifests
			nodes[name] = p.Members[name]
		}
	}
	return nodes
}

// writePlan writes the plan of a node to a temporary file, for transport.Send.
func (d *driver) writePlan(ctx context.Context, p *Plan, name string, dir *scratch.Dir) (transport.File, error) {
	text, err := p.node(name).Encode()
	if err != nil {
		return transport.File{}, err
	}
	f, err := os.CreateTemp(dir.Path, "plan-") // not named after the node, because its name may be invalid in a path
	if err != nil {
		return transport.File{}, err
	}
	_, err = f.Write(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return transport.File{}, err
	}
	return transport.OpenFile(ctx, f.Name())
}
