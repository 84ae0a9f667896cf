package noderun

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// ServingCluster is the cluster to join.
type ServingCluster struct {
	Config    etcdclient.Config // for the node's own etcd; its credentials also work for the other members
	ID        string            // hexadecimal; "" accepts any
	Endpoints []string          // of the other members
	PeerURLs  []string          // of the node
}

// ClusterView is the cluster as a member that serves has listed it.
type ClusterView struct {
	ServingCluster
	Client  *etcdclient.Client
	Via     etcdclient.MemberStatus
	Members []etcdclient.Member
	Own     *etcdclient.Member // with the address of the node; nil if there is none
}

// Ask calls do with a running member of the cluster.
func (c ServingCluster) Ask(ctx context.Context, do func(context.Context, ClusterView) error) error {
	cfg := c.Config
	cfg.Endpoints = c.Endpoints
	if len(cfg.Endpoints) == 0 {
		return hint.New(fmt.Errorf("%w: no other member is known", safety.ErrCluster), "give the client URL of a running member on another host: --endpoints https://ADDRESS:2379")
	}

	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return err
	}
	defer client.Close()

	var errs []error
	next := hint.Advise("a cluster without a quorum accepts no members: %s", hint.Plugin("status"))
	members := client.Members(ctx)
	if !slices.ContainsFunc(members, func(s etcdclient.MemberStatus) bool { return s.Err == nil }) { // all endpoints have failed, so the reason may be on this node
		next = hint.AdviceOf(members[0].Err).Or(next)
	}

	for _, s := range members {
		switch {
		case s.Err != nil:
			errs = append(errs, s.Err)
		case s.Leader == 0:
			errs = append(errs, fmt.Errorf("%s sees no leader", s.Endpoint))
		case c.ID != "" && notation.IDField(s.ClusterID) != c.ID:
			errs = append(errs, fmt.Errorf("%s is in cluster %x, not %s", s.Endpoint, s.ClusterID, c.ID))
		case s.Learner:
			errs = append(errs, fmt.Errorf("%s is a learner", s.Endpoint))
		default:
			v := ClusterView{ServingCluster: c, Client: client, Via: s}
			if v.Members, err = client.MemberList(ctx, s.Endpoint); err != nil {
				return err
			}
			if at := slices.IndexFunc(v.Members, func(m etcdclient.Member) bool { return schema.SharesURL(m.PeerURLs, c.PeerURLs) }); at >= 0 {
				v.Own = &v.Members[at]
			}
			return do(ctx, v)
		}
	}
	return hint.New(fmt.Errorf("%w: %w", safety.ErrCluster, errors.Join(errs...)), "%s", next)
}

// Retry repeats Ask until it succeeds, its error is final, or ctx ends. etcd refuses changes of the members until all of
// them have been connected for five seconds.
func (c ServingCluster) Retry(ctx context.Context, do func(context.Context, ClusterView) error) (last error) {
	for pause := 250 * time.Millisecond; ; pause = min(pause*5/4, 2*time.Second) { // each attempt logs in again
		err := c.Ask(ctx, do)
		if err == nil || IsFinal(err) || errors.Is(err, etcdclient.ErrDenied) {
			return err
		}
		if ctx.Err() != nil {
			if last != nil {
				return last
			}
			return err
		}
		last = err
		task.Wait(ctx, pause)
	}
}

// AddLearner removes the old member, whose etcd has to be stopped, and returns the ID of a learner with its address.
func (v ClusterView) AddLearner(ctx context.Context) (uint64, error) {
	if v.Own != nil {
		if err := v.Client.Remove(ctx, v.Via.Endpoint, v.Own.ID); err != nil {
			return 0, err
		}
	}
	if err := v.Client.ForgetGone(ctx, v.Via.Endpoint); err != nil { // the old member may have raised an alarm
		return 0, err
	}
	return v.Client.AddLearner(ctx, v.Via.Endpoint, v.PeerURLs)
}

// Promote gives the learner a vote. etcd refuses that until the learner has the data of the leader.
func Promote(ctx context.Context, v ClusterView) error {
	switch {
	case v.Own == nil:
		return Final(fmt.Errorf("%w: the learner was removed", safety.ErrCluster))
	case v.Own.Learner:
		return v.Client.Promote(ctx, v.Via.Endpoint, v.Own.ID)
	}
	return nil
}
