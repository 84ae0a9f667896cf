package noderejoin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/internal/base/ctxio"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/node"
)

// settleTime is how long a running etcd may take to answer and to find its leader, before a rejoin replaces it.
const settleTime = 10 * time.Second

// checkOldMember returns an error if the node's member in the cluster must stay: because it is healthy, or because the
// quorum may depend on it. moves is true if its data is in the wrong directory.
func (p *Plan) checkOldMember(ctx context.Context, c cluster, facts *node.Facts, members []etcdclient.Member, own etcdclient.Member, moves bool) error {
	isOwn := func(s etcdclient.MemberStatus) bool {
		return s.Err == nil && s.MemberID == own.ID && jsonfield.ID(s.ClusterID) == p.ClusterID
	}
	// One late answer, or one during an election, does not show that the member is broken.
	unsettled := func(s etcdclient.MemberStatus) bool {
		silent := errors.Is(s.Err, etcdclient.ErrUnreachable) || errors.Is(s.Err, context.DeadlineExceeded)
		return silent && facts.Data.Running || isOwn(s) && s.Leader == 0
	}
	live := facts.Live.Status
	live.Err = facts.Live.Err
	for begun := time.Now(); unsettled(live) && time.Since(begun) < settleTime && ctx.Err() == nil; {
		ctxio.Wait(ctx, 200*time.Millisecond)
		live = c.ownStatus(ctx)
	}
	switch {
	case own.Learner:
		return nil
	case unsettled(live):
		p.Notes = append(p.Notes, fmt.Sprintf("this node's etcd is running, but has not answered with a leader for %s: its data may be intact", settleTime))
	case !isOwn(live) || live.Learner:
		return nil
	case !moves && !live.Corrupt() && !c.differs(ctx, members, own.ID):
		return hint.New(fmt.Errorf("%w: %s (%x) of cluster %s", ErrMember, p.PeerURLs[0], own.ID, p.ClusterID), "nothing to do; to check it: %s", hint.Plugin("check"))
	}
	if !c.spare(ctx, members, own.ID) {
		return hint.New(fmt.Errorf("%w: without %s, the other members have no quorum", ErrCluster, own.Name), "start the other members first: %s", hint.Plugin("status"))
	}
	return nil
}

// ownStatus asks the node's own etcd.
func (c cluster) ownStatus(ctx context.Context) etcdclient.MemberStatus {
	client, err := etcdclient.Dial(ctx, c.config)
	if err != nil {
		return etcdclient.MemberStatus{Err: err}
	}
	defer client.Close()
	return client.Members(ctx)[0]
}
