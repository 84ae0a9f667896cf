package nodeserver

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/collect"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// fix previews actions of the diagnosis, or carries one out.
func (s Server) fix(ctx context.Context, r nodeapi.FixRequest) (answer nodeapi.FixAnswer, err error) {
	if r.Apply && (len(r.Tasks) != 1 || s.RootFS != "") {
		return answer, invalid("a change needs one task, and no --rootfs")
	}
	facts, err := s.Diagnose(ctx)
	if err != nil {
		return answer, err
	}

	n := nodefix.NewNode(facts, s.Node().Read(), r.ClusterID)
	if r.Apply {
		answer.Kept, err = n.Do(ctx, r.Tasks[0])
		return answer, err
	}
	if r.Useless {
		return answer, n.NoteUseless(ctx, r.Tasks)
	}
	for _, t := range r.Tasks {
		answer.Previews = append(answer.Previews, n.Preview(ctx, t))
	}
	return answer, nil
}

// stopEtcd stops a member that does not serve, and its kubelet if it is a static pod.
func (s Server) stopEtcd(ctx context.Context, _ noInput) error {
	f, err := s.Look(ctx)
	if err != nil {
		return err
	}
	if collect.Serves(f.Live) {
		return hint.New(fmt.Errorf("%w: etcd serves", noderun.ErrChanged), "see %s", hint.OnNode("status"))
	}
	return nodefix.StopEtcd(ctx, f)
}

// reclaim frees space in the database of the running etcd.
func (s Server) reclaim(ctx context.Context, r nodeapi.ReclaimRequest) error {
	f, err := s.Look(ctx)
	if err != nil {
		return err
	}
	if !collect.Serves(f.Live) || notation.IDField(f.Live.Status.ClusterID) != r.ClusterID {
		return hint.New(fmt.Errorf("%w: etcd does not serve cluster %q", noderun.ErrChanged, r.ClusterID), "see %s", hint.OnNode("status"))
	}

	cfg, err := f.EtcdClient(s.Node())
	if err != nil {
		return err
	}
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return err
	}
	defer client.Close()

	switch r.Step {
	case nodeapi.Compact:
		return client.Compact(ctx, f.Live.Endpoint, r.Revision)
	case nodeapi.Defragment:
		return client.Defragment(ctx, f.Live.Endpoint)
	case nodeapi.Disarm:
		return client.DisarmNoSpace(ctx, f.Live.Endpoint)
	}
	return invalid("%q is not a step", r.Step)
}
