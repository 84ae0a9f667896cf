package identity

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// ErrSecondCluster is returned if a restore may be meant to repair one member of a cluster that is still running.
var ErrSecondCluster = reason.New(reason.SecondCluster, "the restored member would form a second cluster")

// SecondCluster is ErrSecondCluster with the old members that cause it.
type SecondCluster struct {
	Replaced Peer            // the restore would take its place
	Running  Peer            // the new cluster leaves it out
	Old      []schema.Member // all members that the snapshot lists
}

// Error implements error.
func (*SecondCluster) Error() string { return ErrSecondCluster.Error() }

// Unwrap returns ErrSecondCluster.
func (*SecondCluster) Unwrap() error { return ErrSecondCluster }

// Peer is an old member, as seen from this machine.
type Peer struct {
	schema.Member
	Taken   bool // a new member has one of its addresses
	Listens bool // one of its peer URLs accepts a connection

	local bool // it has an address of this machine
}

// checkOldMembers returns a [SecondCluster] if the restore takes the place of an old member, and an old member that it leaves
// out is still running (I6). One such member is enough, because the others may have been removed since the snapshot.
//
// If the user has listed no members, the place is any address of this machine.
func (r *Request) checkOldMembers(ctx context.Context, plan *restore.Plan) error {
	if len(plan.OldMembers) < 2 || !r.mayLeaveOut(plan.OldMembers) {
		return nil
	}
	peers, err := r.locate(ctx, plan.OldMembers)
	if err != nil {
		return err
	}
	replaces := func(p Peer) bool { return p.Taken || p.local }
	if !slices.ContainsFunc(peers, replaces) {
		return ctx.Err()
	}

	peers = task.Map(peers, func(p Peer) Peer {
		p.Listens = r.Probe.Running(ctx, Addresses(p.PeerURLs)) != ""
		return p
	})
	slices.SortStableFunc(peers, func(a, b Peer) int { return cmp.Compare(r.likelihood(b), r.likelihood(a)) })
	for _, replaced := range peers {
		i := slices.IndexFunc(peers, func(p Peer) bool {
			leftOut := !r.Listed || !p.Taken
			return p.Listens && leftOut && p.ID != replaced.ID
		})
		if replaces(replaced) && i >= 0 {
			return &SecondCluster{Replaced: replaced, Running: peers[i], Old: plan.OldMembers}
		}
	}
	return ctx.Err()
}

// mayLeaveOut reports whether the new cluster lacks the peer URLs of an old member. It needs no lookup of names.
func (r *Request) mayLeaveOut(old []schema.Member) bool {
	return slices.ContainsFunc(old, func(o schema.Member) bool {
		return !slices.ContainsFunc(r.Config.Cluster.Members, func(m membership.Member) bool { return schema.SharesURL(m.PeerURLs, o.PeerURLs) })
	})
}

// locate compares the addresses of the old members with those of the new ones, and of this machine.
func (r *Request) locate(ctx context.Context, old []schema.Member) ([]Peer, error) {
	own, err := net.InterfaceAddrs()
	if err != nil && !r.Listed {
		return nil, hint.New(fmt.Errorf("list the addresses of this machine: %w", err), "name the members of the new cluster with --initial-cluster")
	}

	var urls []string
	for _, m := range r.Config.Cluster.Members {
		urls = append(urls, m.PeerURLs...)
	}
	taken := r.Probe.spellings(ctx, urls)

	return task.Map(old, func(m schema.Member) Peer {
		addresses := r.Probe.spellings(ctx, m.PeerURLs)
		local := slices.ContainsFunc(addresses, func(address string) bool { return isOwn(own, address) })
		return Peer{Member: m, Taken: schema.SharesURL(addresses, taken), local: local && !r.Listed}
	}), nil
}

// likelihood ranks the old members by how probably the user wants to restore them. If several members have addresses of
// this machine, the restore is probably for one that is down.
func (r *Request) likelihood(p Peer) int {
	switch {
	case p.Listens:
		return 0
	case p.Name != r.Config.Targets[0].Member:
		return 1
	}
	return 2
}
