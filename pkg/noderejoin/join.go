package noderejoin

import (
	"context"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/internal/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
)

// membershipTimeout is how long to retry a change of the members. The cluster refuses a change until all
// members have been connected for five seconds.
const membershipTimeout = 30 * time.Second

// addMember adds this node to the cluster as a learner. A voter with the same address is the node's old
// member, whose etcd is proved to have stopped, so it is removed. A learner with that address was added by
// this run, unless the data on the disk belongs to another member.
func (m *machine) addMember(ctx context.Context) error {
	return m.cluster.retry(ctx, func(ctx context.Context, client *etcdclient.Client, endpoint string) error {
		members, err := client.MemberList(ctx, endpoint)
		if err != nil {
			return err
		}
		if own, ok := m.plan.own(members); ok {
			if own.Learner && m.fits(own.ID) {
				return nil
			}
			if err := client.Remove(ctx, endpoint, own.ID); err != nil {
				return err
			}
		}
		if err := client.ForgetGone(ctx, endpoint); err != nil { // the old member may be the reason why the cluster accepts no writes
			return err
		}
		if err := m.removeFetched(); err != nil {
			return noderun.Final(err)
		}
		_, err = client.AddLearner(ctx, endpoint, m.plan.PeerURLs)
		return err
	})
}

// fits reports whether the data on the disk belongs to a member. It returns true if there is no data.
func (m *machine) fits(member uint64) bool {
	wal := m.plan.wal()
	if wal == "" {
		wal = datadir.WALDir(m.plan.DataDir())
	}
	r, err := datadir.NewReader(wal)
	if err != nil {
		return !noderun.IsThere(datadir.DBPath(m.plan.DataDir()))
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
	return m.cluster.retry(ctx, func(ctx context.Context, client *etcdclient.Client, endpoint string) error {
		members, err := client.MemberList(ctx, endpoint)
		if err != nil {
			return err
		}
		own, ok := m.plan.own(members)
		if !ok || !own.Learner {
			return nil
		}
		return client.Remove(ctx, endpoint, own.ID)
	})
}

// edit sets the new directory and the flags for joining in etcd's manifest. The flags of a systemd service
// are not changed: instead, edit writes a log that identifies the member.
func (m *machine) edit(ctx context.Context) error {
	var members []etcdclient.Member
	err := m.cluster.retry(ctx, func(ctx context.Context, client *etcdclient.Client, endpoint string) (err error) {
		members, err = client.MemberList(ctx, endpoint)
		return err
	})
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
	return m.WaitEtcd(ctx, m.Timeout, m.serves)
}

// serves checks that this node's etcd is in the cluster and has a leader.
func (m *machine) serves(ctx context.Context) error {
	client, endpoint, err := m.DialEtcd(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	switch s := client.Members(ctx)[0]; {
	case s.Err != nil:
		return s.Err
	case jsonfield.ID(s.ClusterID) != m.plan.ClusterID:
		return fmt.Errorf("%w: %s is in cluster %x, not %s", ErrEtcd, endpoint, s.ClusterID, m.plan.ClusterID)
	case s.Leader == 0:
		return fmt.Errorf("%w: %s sees no leader", ErrEtcd, endpoint)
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
	return hint.New(m.WaitEtcd(ctx, m.Sync, func(ctx context.Context) error {
		return m.cluster.ask(ctx, func(ctx context.Context, client *etcdclient.Client, s etcdclient.MemberStatus) error {
			members, err := client.MemberList(ctx, s.Endpoint)
			if err != nil {
				return err
			}
			own, ok := m.plan.own(members)
			switch {
			case !ok:
				return noderun.Final(fmt.Errorf("%w: the learner was removed", ErrCluster))
			case !own.Learner:
				return nil
			}
			return client.Promote(ctx, s.Endpoint, own.ID)
		})
	}), "%s; allow more time with --sync-timeout", m.SeeEtcd())
}

// promoted reports whether this node is a voter of the cluster.
func (m *machine) promoted(ctx context.Context) (done bool, err error) {
	err = m.cluster.retry(ctx, func(ctx context.Context, client *etcdclient.Client, endpoint string) error {
		members, err := client.MemberList(ctx, endpoint)
		if err == nil {
			own, ok := m.plan.own(members)
			done = ok && !own.Learner
		}
		return err
	})
	return done, err
}
