package noderejoin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// membershipTimeout is how long to retry a change of the members.
const membershipTimeout = 30 * time.Second

func (m *machine) retry(ctx context.Context, do func(context.Context, noderun.ClusterView) error) error {
	limited, cancel := context.WithTimeout(ctx, membershipTimeout)
	defer cancel()
	err := m.plan.cluster(m.Etcd).Retry(limited, do)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// listed returns the members of the cluster. The client in the view is closed.
func (m *machine) listed(ctx context.Context) (now noderun.ClusterView, err error) {
	err = m.retry(ctx, func(_ context.Context, v noderun.ClusterView) error { now = v; return nil })
	return now, err
}

// addMember adds this node to the cluster as a learner. A voter with the same address is the node's old
// member, whose etcd is proved to have stopped, so it is removed. A learner with that address was added by
// this run, unless the data on the disk belongs to another member.
func (m *machine) addMember(ctx context.Context) error {
	return m.retry(ctx, func(ctx context.Context, v noderun.ClusterView) error {
		if v.Own != nil && v.Own.Learner && m.fits(v.Own.ID) {
			m.noLearner = false
			return nil
		}

		if err := m.removeFetched(); err != nil {
			return noderun.Final(err)
		}
		if v.Own != nil {
			if err := v.Client.Remove(ctx, v.Via.Endpoint, v.Own.ID); err != nil {
				return err
			}
			v.Own = nil
		}

		m.noLearner = false
		_, err := v.AddLearner(ctx)
		return err
	})
}

// fits reports whether the data on the disk belongs to a member. It returns true if there is no data.
func (m *machine) fits(member uint64) bool {
	wal := m.Part.WALDir()
	if wal == "" {
		wal = datadir.WALDir(m.Part.DataDir())
	}

	r, err := datadir.NewReader(wal)
	if err != nil {
		return !noderun.IsThere(datadir.DBPath(m.Part.DataDir()))
	}
	defer r.Close()

	for {
		record, err := r.Next()
		if err != nil {
			return false
		}
		if record.Metadata != nil {
			return record.Metadata.MemberID == member
		}
	}
}

// removeMember undoes addMember. It does not remove a voter, because the run is committed then.
func (m *machine) removeMember(ctx context.Context) error {
	if m.noLearner { // the cluster may need the old member for a quorum, so it cannot be asked
		return nil
	}
	return m.retry(ctx, func(ctx context.Context, v noderun.ClusterView) error {
		if v.Own == nil || !v.Own.Learner {
			return nil
		}
		return v.Client.Remove(ctx, v.Via.Endpoint, v.Own.ID)
	})
}

// edit sets the new directory and the flags for joining in etcd's manifest. The flags of a systemd service
// are not changed: instead, edit writes a log that identifies the member.
func (m *machine) edit(ctx context.Context) error {
	members, err := m.listed(ctx)
	if err != nil {
		return err
	}
	if m.Part.Service() != "" {
		return m.beginLog(members)
	}
	initial, err := m.plan.initialCluster(members)
	if err != nil {
		return err
	}
	return m.Edit(joinFlags(initial)...)
}

// initialCluster returns the value of --initial-cluster for joining these members. A member that has never
// started does not have a name yet. Then it uses the ID, because etcd accepts any name.
func (p *Plan) initialCluster(v noderun.ClusterView) (string, error) {
	if v.Own == nil {
		return "", fmt.Errorf("%w: the member list does not contain %s", safety.ErrCluster, p.PeerURLs[0])
	}

	var parts []string
	for _, m := range v.Members {
		name := cmp.Or(m.Name, notation.IDField(m.ID))
		if m.ID == v.Own.ID {
			name = p.Node.Member
		}
		for _, u := range m.PeerURLs {
			parts = append(parts, name+"="+u)
		}
	}

	slices.Sort(parts)
	return strings.Join(parts, ","), nil
}

// joinFlags returns the flags with which etcd joins the members in initial.
func joinFlags(initial string) []noderun.Flag {
	return []noderun.Flag{
		{Name: "initial-cluster", Value: initial, After: "name"},
		{Name: "initial-cluster-state", Value: "existing", After: "initial-cluster"},
	}
}

// unedit undoes edit.
func (m *machine) unedit(ctx context.Context) error {
	if m.Part.Service() != "" {
		return m.removeFetched()
	}
	return m.Unedit(ctx)
}

// startEtcd starts etcd with the empty directory and waits until it has a leader in the cluster.
func (m *machine) startEtcd(ctx context.Context) error {
	if err := m.ClientsOut(); err != nil {
		return err
	}
	if err := m.NewEtcd().Start(ctx); err != nil {
		return err
	}
	m.allowForData(ctx)
	return m.awaitServing(ctx, m.peerClient(), m.RestartEtcd)
}

// allowForData raises the time limit once, because etcd and the API server load all data of the cluster before they serve. The
// limit stays as it is while no member tells its size.
func (m *machine) allowForData(ctx context.Context) {
	if m.sized {
		return
	}
	_ = m.plan.cluster(m.Etcd).Ask(ctx, func(_ context.Context, v noderun.ClusterView) error {
		m.Serve = m.ServeFor(v.Via.DBSize)
		m.sized = true
		return nil
	})
}

// serves checks that this node's etcd is in the cluster and has a leader.
func (m *machine) serves(ctx context.Context) error {
	client, endpoint, err := m.DialEtcd(ctx)
	if err != nil {
		return err
	}
	defer client.Close()

	s := client.Members(ctx)[0]
	if s.Err != nil {
		return s.Err
	}
	switch {
	case notation.IDField(s.ClusterID) != m.plan.ClusterID:
		return fmt.Errorf("%w: %s is in cluster %x, not %s", noderun.ErrEtcd, endpoint, s.ClusterID, m.plan.ClusterID)
	case s.Leader == 0:
		return fmt.Errorf("%w: %s sees no leader", noderun.ErrEtcd, endpoint)
	}
	return nil
}

// stopEtcd undoes startEtcd.
func (m *machine) stopEtcd(ctx context.Context) error {
	if err := m.StopEtcd(ctx); err != nil {
		return err
	}
	return m.removeFetched()
}

// promote makes the learner a voter as soon as it has the same data as the leader.
func (m *machine) promote(ctx context.Context) error {
	promote := func(ctx context.Context) error { return m.plan.cluster(m.Etcd).Ask(ctx, noderun.Promote) }
	return hint.New(m.WaitEtcd(ctx, m.Sync, promote), "%s; allow more time with --sync-timeout", m.SeeEtcd())
}

// promoted reports whether this node is a voter of the cluster.
func (m *machine) promoted(ctx context.Context) (bool, error) {
	v, err := m.listed(ctx)
	return v.Own != nil && !v.Own.Learner, err
}

// serve waits for the node's API server, and lets the kubelet use it.
func (m *machine) serve(ctx context.Context) error {
	m.allowForData(ctx) // a resumed run may begin here
	if err := m.WaitReady(ctx); err != nil {
		return err
	}
	if m.Server == "" || !m.hasNode(ctx) { // a kubelet that starts would create the Node without its labels and taints
		return nil
	}
	return m.WakeKubelet(ctx)
}

// hasNode reports whether the Node with the name of the member is known to exist.
func (m *machine) hasNode(ctx context.Context) (exists bool) {
	_ = m.AskAPI(ctx, func(client *apiserver.Client, ctx context.Context) error {
		node, err := client.Node(ctx, m.Part.Member)
		exists = node != nil
		return err
	})
	return exists
}
