package noderun

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/collect"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
)

// Report asks the other voters, and returns the facts for the rules, except for the state of the old member. dir is the
// directory for the new data, which need not exist.
func (v ClusterView) Report(ctx context.Context, e *node.Etcd, dir string) *safety.Rejoin {
	r := &safety.Rejoin{ClusterID: notation.IDField(v.Via.ClusterID), Name: e.Name, PeerURLs: v.PeerURLs, SeparateLog: e.Storage.WAL != nil}
	if e.Version != nil {
		r.Version = e.Version.String()
	}

	for _, name := range []string{"experimental-max-learners", "max-learners"} {
		flag, _ := e.Flags.Get(name) // an unknown value is empty
		if n, err := strconv.Atoi(flag.Value); err == nil {
			r.MaxLearners = n
		}
	}

	for r.Dir = dir; !IsThere(r.Dir) && r.Dir != filepath.Dir(r.Dir); {
		r.Dir = filepath.Dir(r.Dir)
	}
	if free, _, err := durable.Space(r.Dir); err == nil {
		r.Free = &free
	}

	statuses := v.otherVoters(ctx)
	for _, m := range v.Members {
		s, answers := statuses[m.ID]
		isInTheWay := !v.isOwn(m.ID) && (m.Learner || m.Name == e.Name)
		r.Members = append(r.Members, safety.Member{
			ID: notation.IDField(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, Learner: m.Learner, Own: v.isOwn(m.ID),
			Listens: isInTheWay && !answers && Listens(ctx, m.PeerURLs),
			Answers: answers, Serves: s.Leader != 0, Leads: s.Leader == m.ID, Version: s.Version, DBSize: s.DBSize,
		})
	}
	return r
}

// peerTimeout is the time limit for a connection to a member.
const peerTimeout = 2 * time.Second

// Listens reports whether one of a member's peer URLs accepts connections. The member may then be healthy, or joining.
func Listens(ctx context.Context, peerURLs []string) bool {
	return identity.Probe{Timeout: peerTimeout}.Running(ctx, identity.Addresses(peerURLs)) != ""
}

func (v ClusterView) isOwn(id uint64) bool { return v.Own != nil && v.Own.ID == id }

// otherVoters returns the status of those that answer, by their IDs. The addresses in the list of members may not be
// reachable from here, or may belong to a Service for all members.
func (v ClusterView) otherVoters(ctx context.Context) map[uint64]etcdclient.MemberStatus {
	endpoints := slices.Clone(v.Endpoints)
	for _, m := range v.Members {
		if !v.isOwn(m.ID) && len(m.ClientURLs) > 0 && !slices.Contains(endpoints, m.ClientURLs[0]) {
			endpoints = append(endpoints, m.ClientURLs[0])
		}
	}
	all := map[uint64]etcdclient.MemberStatus{}
	for _, s := range slices.Backward(v.statuses(ctx, endpoints)) {
		if s.Err == nil && s.ClusterID == v.Via.ClusterID && !s.Learner && !v.isOwn(s.MemberID) {
			all[s.MemberID] = s
		}
	}
	return all
}

func (c ServingCluster) statuses(ctx context.Context, endpoints []string) []etcdclient.MemberStatus {
	c.Config.Endpoints = endpoints
	client, err := etcdclient.Dial(ctx, c.Config)
	if err != nil {
		return []etcdclient.MemberStatus{{Err: err}}
	}
	defer client.Close()
	return client.Members(ctx)
}

// settleTime is how long a running etcd may take to answer and to find its leader, before a rejoin replaces it. One late
// answer, or one during an election, does not show that it is broken.
const settleTime = 10 * time.Second

// OldMember returns the state of the node's member. moves is true if its data is in the wrong directory.
func (v ClusterView) OldMember(ctx context.Context, facts *node.Facts, moves bool) safety.OldMember {
	if v.Own == nil || v.Own.Learner {
		return safety.NoVote
	}
	if len(facts.Data.Source.Members) == 1 && len(v.Members) > 1 { // it is a separate cluster, which may have the same IDs
		return safety.NoVote
	}

	live := facts.Live.Status
	live.Err = facts.Live.Err
	isOwn := func() bool { return live.Err == nil && live.MemberID == v.Own.ID && live.ClusterID == v.Via.ClusterID }
	unsettled := func() bool {
		late := errors.Is(live.Err, etcdclient.ErrUnreachable) || errors.Is(live.Err, context.DeadlineExceeded)
		hangs := late && facts.Data.Running
		leaderless := isOwn() && live.Leader == 0
		return hangs || leaderless
	}

	for begun := time.Now(); unsettled() && time.Since(begun) < settleTime && ctx.Err() == nil; {
		task.Wait(ctx, 200*time.Millisecond)
		live = v.statuses(ctx, v.Config.Endpoints)[0]
	}

	switch {
	case unsettled():
		return safety.Silent
	case live.Err != nil && facts.Data.Running:
		return safety.Silent
	case !isOwn() || live.Learner:
		return safety.NoVote
	case moves || live.Corrupt() || v.differs(ctx):
		return safety.Faulty
	}
	return safety.Healthy
}

// differs reports whether the node's member has other data than a majority. etcd itself may not have detected that.
func (v ClusterView) differs(ctx context.Context) bool {
	cfg := v.Config
	ids := []string{notation.IDField(v.Own.ID)}
	cfg.Endpoints = []string{cfg.Endpoints[0]}
	var others []topology.Health
	for id, s := range v.otherVoters(ctx) {
		others = append(others, topology.Health{Revision: s.Revision, RaftIndex: s.RaftIndex})
		cfg.Endpoints = append(cfg.Endpoints, s.Endpoint)
		ids = append(ids, notation.IDField(id))
	}

	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return false
	}
	defer client.Close()

	voters := slices.DeleteFunc(slices.Clone(v.Members), func(m etcdclient.Member) bool { return m.Learner })
	if progressOf(ctx, client, cfg.Endpoints[0]).IsBehindQuorum(others, len(voters)) {
		return true
	}
	odd, _ := topology.OddMembers(collect.HashesOfAll(ctx, client, ids), len(voters))
	return slices.Contains(odd, ids[0])
}

// progressOf returns how far a member has come in its log and its revisions. A value is 0 if it is not known.
func progressOf(ctx context.Context, client *etcdclient.Client, endpoint string) topology.Health {
	progress := topology.Health{RaftIndex: client.Status(ctx, endpoint).RaftIndex}
	if _, err := client.Value(ctx, endpoint, "health", 0); err == nil || errors.Is(err, etcdclient.ErrDenied) { // etcd denies it after the quorum has answered
		progress.QuorumRevision = client.Status(ctx, endpoint).Revision
	}
	return progress
}
