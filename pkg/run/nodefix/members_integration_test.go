//go:build integration

package nodefix

import (
	"context"
	"errors"
	"io/fs"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// servingNode returns the node of a running member.
func servingNode(t *testing.T, m *etcdtest.Member) *Node {
	t.Helper()
	n := &Node{Facts: new(node.Facts), Report: new(topology.Report), Host: kubeadm.Node{Root: t.TempDir()}}
	n.Manifests.Err = fs.ErrNotExist
	n.Etcd = node.Etcd{ClientURLs: []string{m.ClientURL}, PeerURLs: []string{m.PeerURL}}
	n.Live.Endpoint = m.ClientURL
	kit.Must(t, n.withEtcd(t.Context(), func(client *etcdclient.Client, endpoint string) error {
		n.Live.Status = client.Status(t.Context(), endpoint)
		return n.Live.Status.Err
	}))
	n.Report.Health.Serves = true
	n.ClusterID = notation.IDField(n.Live.Status.ClusterID)
	return n
}

func TestMemberRefusals(t *testing.T) {
	t.Parallel()
	one := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	two := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 2})
	one.Start(t)
	two.Start(t)
	only, own := one.Members[0], two.Members[0]
	remove := func(id uint64) decision.Action {
		return decision.RemoveMember{ID: notation.IDField(id)}
	}
	removeOther := remove(two.Members[1].ID(t))
	publish := decision.PublishPeerURL{}
	unchanged := func(*Node) {}

	for name, tc := range map[string]struct {
		member  *etcdtest.Member
		action  decision.Action
		change  func(*Node)
		refusal string
	}{
		"removal":                   {own, removeOther, unchanged, ""},
		"removal in other cluster":  {own, removeOther, func(n *Node) { n.ClusterID = "1" }, "does not serve"},
		"removal without a leader":  {own, removeOther, func(n *Node) { n.Report.Health.Serves = false }, "does not serve"},
		"removal of an unknown ID":  {own, remove(1), unchanged, "no member"},
		"removal of its own member": {own, remove(own.ID(t)), unchanged, "itself"},
		"peer URL":                  {only, publish, unchanged, ""},
		"peer URL with a peer":      {own, publish, unchanged, "2 members"},
		"peer URL without the flag": {only, publish, func(n *Node) { n.Etcd.PeerURLs = nil }, "no peer URL"},
	} {
		n := servingNode(t, tc.member)
		tc.change(n)
		_, err := planOf(t, n, tc.action)
		checkRefusal(t, name, err, tc.refusal)
	}
}

// A member for events is only replaced in its own cluster, and through another member.
func TestEventsClusterRefusals(t *testing.T) {
	t.Parallel()
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	c.Start(t)
	other := c.Members[0]
	const ownURL = "http://127.0.0.2:2382"

	for name, tc := range map[string]struct {
		change  func(n *Node, eventsID string)
		refusal string
	}{
		"its own cluster":      {func(*Node, string) {}, ""},
		"the main etcd":        {func(n *Node, eventsID string) { n.ClusterID = eventsID }, "main etcd"},
		"an unknown main etcd": {func(n *Node, _ string) { n.ClusterID = "" }, "main etcd"},
		"a third cluster":      {func(n *Node, _ string) { n.Events.InitialCluster = "own=" + ownURL }, "--initial-cluster"},
		"its own member":       {func(n *Node, _ string) { n.Events.PeerURLs = []string{other.PeerURL} }, "serves"},
	} {
		n := servingNode(t, other)
		eventsID := n.ClusterID
		n.ClusterID = "1"
		n.Links = []symptom.Link{{URL: other.ClientURL, Resource: "/events"}}
		n.Events = &node.Events{Etcd: node.Etcd{PeerURLs: []string{ownURL}, InitialCluster: c.InitialCluster()}}
		tc.change(n, eventsID)

		_, err := n.eventsCluster(t.Context())
		checkRefusal(t, name, err, tc.refusal)
	}
}

// The next member must not restart while this one answers, but has no leader.
func TestRestartNeedsLeader(t *testing.T) {
	t.Parallel()
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 2})
	c.Start(t)
	n := servingNode(t, c.Members[0])
	kit.Must(t, n.checkServes(t.Context()))

	c.Members[1].Kill(t)
	kit.Must(t, await(t.Context(), func(context.Context) error {
		if servingNode(t, c.Members[0]).Facts.Live.Status.Leader != 0 {
			return errors.New("the member still has a leader")
		}
		return nil
	}))
	checkRefusal(t, "without a quorum", n.checkServes(t.Context()), "no leader")
}
