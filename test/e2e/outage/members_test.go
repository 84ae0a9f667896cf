//go:build e2e

package outage

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// found starts the first member alone, and lets the other ones join it one by one, as kubeadm does.
func (w *world) found() {
	first := w.Machines[0]
	first.InstallEtcd()
	first.StartEtcd()
	w.write(snapshotCount)
	for n := 2; n <= len(w.Machines); n++ {
		w.join(w.Machines[n-1], w.Machines[:n])
	}
	w.write(5)
}

// join adds a machine without data to the cluster, which then has these members.
func (w *world) join(m *machine, members []*machine) {
	w.record("%s joins", m.Name)
	peer := w.peerOf(m)
	w.await(ruleSetup, "add a member", func() error { return w.addMember(peer, m, true) })
	m.JoinEtcd(members...)
	id := w.awaitView(peer).idOf(m)
	w.await(ruleSetup, "promote a member", func() error {
		return w.call(peer, func(ctx context.Context, c client) error {
			_, err := c.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: id})
			return ignore(err, rpctypes.ErrGRPCMemberNotLearner)
		})
	})
	w.awaitView(m)
}

// ignore returns nil for the error of a request that has had its effect earlier.
func ignore(err, done error) error {
	if errors.Is(err, done) {
		return nil
	}
	return err
}

// peerOf returns another machine whose etcd runs, or else the machine itself.
func (w *world) peerOf(m *machine) *machine {
	for _, other := range w.running() {
		if other != m {
			return other
		}
	}
	return m
}

func (w *world) addMember(through, m *machine, learner bool) error {
	return w.call(through, func(ctx context.Context, c client) error {
		_, err := c.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{m.PeerURL()}, IsLearner: learner})
		return ignore(err, rpctypes.ErrGRPCPeerURLExist)
	})
}

func (w *world) removeMember(through, m *machine) error {
	v, err := w.viewOf(through)
	if err != nil || v.idOf(m) == 0 {
		return err
	}
	return w.call(through, func(ctx context.Context, c client) error {
		_, err := c.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: v.idOf(m)})
		return err
	})
}

// elect makes a member the leader.
func (w *world) elect(m *machine) {
	w.await(ruleSetup, "move the leader", func() error {
		v := w.awaitView(m)
		leaders := w.where(func(other *machine) bool { return v.idOf(other) == v.leaderID })
		return w.call(leaders[0], func(ctx context.Context, c client) error {
			_, err := c.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: v.memberID})
			return err
		})
	})
}
