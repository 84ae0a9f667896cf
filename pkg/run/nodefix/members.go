package nodefix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// withEtcd calls use with a client for the node's etcd.
func (n *Node) withEtcd(ctx context.Context, use func(client *etcdclient.Client, endpoint string) error) error {
	cfg, err := n.EtcdClient(n.Host)
	if err != nil {
		return err
	}
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return err
	}
	defer client.Close()
	return use(client, n.Live.Endpoint)
}

// members returns the member list. It returns an error unless the node's etcd serves the cluster of the diagnosis.
func (n *Node) members(ctx context.Context) (members []etcdclient.Member, err error) {
	if !n.Report.Health.Serves || notation.IDField(n.Live.Status.ClusterID) != n.ClusterID {
		return nil, fmt.Errorf("etcd does not serve cluster %q", n.ClusterID)
	}
	err = n.withEtcd(ctx, func(client *etcdclient.Client, endpoint string) error {
		members, err = client.MemberList(ctx, endpoint)
		return err
	})
	return members, err
}

// planRemoval removes a member, and its alarms.
func planRemoval(ctx context.Context, n *Node, a decision.RemoveMember) (*Plan, error) {
	members, err := n.members(ctx)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(members, func(m etcdclient.Member) bool { return notation.IDField(m.ID) == a.ID })
	if at < 0 {
		return nil, fmt.Errorf("the cluster has no member %s", a.ID)
	}

	m := members[at]
	if m.ID == n.Live.Status.MemberID {
		return nil, errors.New("a member does not remove itself")
	}
	if n.MustBeDown {
		found := safety.Member{PeerURLs: m.PeerURLs, Listens: noderun.Listens(ctx, m.PeerURLs)}
		if err := cmp.Or(found.CheckGone(), ctx.Err()); err != nil {
			return nil, err
		}
	}

	remove := func(ctx context.Context, _ string) error {
		return n.withEtcd(ctx, func(client *etcdclient.Client, endpoint string) error {
			var err error
			_ = await(ctx, func(ctx context.Context) error { // etcd refuses for some seconds after a member has connected
				if err = client.Remove(ctx, endpoint, m.ID); errors.Is(err, etcdclient.ErrReconfigure) {
					return err
				}
				return nil
			})
			if err != nil {
				return err
			}
			return client.ForgetGone(ctx, endpoint)
		})
	}
	does := fmt.Sprintf("remove its member %s at %s from the cluster", a.ID, strings.Join(m.PeerURLs, ","))
	return &Plan{Does: does, Effect: changing(memberList), Do: remove}, nil
}

// planPeerURL stores the peer URLs in etcd's flags for the only member.
func planPeerURL(ctx context.Context, n *Node, _ decision.PublishPeerURL) (*Plan, error) {
	members, err := n.members(ctx)
	urls := n.Etcd.PeerURLs
	switch {
	case err != nil:
		return nil, err
	case len(members) != 1:
		return nil, fmt.Errorf("the cluster has %d members by now", len(members))
	case len(urls) == 0:
		return nil, errors.New("etcd's flags have no peer URL")
	}

	m := members[0]
	return &Plan{
		Does:   fmt.Sprintf("change the peer URL of its member from %s to %s", strings.Join(m.PeerURLs, ","), strings.Join(urls, ",")),
		Effect: changing(memberList),
		Do: func(ctx context.Context, _ string) error {
			return n.withEtcd(ctx, func(client *etcdclient.Client, endpoint string) error {
				return client.SetPeerURLs(ctx, endpoint, m.ID, urls)
			})
		},
	}, nil
}

// planDisarm disarms the alarms of removed members. A current member's alarm needs a repair first.
func planDisarm(ctx context.Context, n *Node, _ decision.Disarm) (*Plan, error) {
	if _, err := n.members(ctx); err != nil {
		return nil, err
	}
	return &Plan{
		Does:   "disarm the alarms of members that were removed",
		Effect: changing("etcd's alarms"),
		Do: func(ctx context.Context, _ string) error {
			return n.withEtcd(ctx, func(client *etcdclient.Client, endpoint string) error { return client.ForgetGone(ctx, endpoint) })
		},
	}, nil
}
