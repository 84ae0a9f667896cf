package fleet

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Unasked returns an error if --local was assumed, and the cluster has other nodes. Commands without a survey need it,
// because they would present the answer of this machine as the answer of all nodes.
func Unasked(n *Nodes) error {
	if n.findUnasked == nil {
		return nil
	}
	return n.findUnasked()
}

// AssumeLocal records that n only has this machine because --local was assumed. again returns the user's command with
// --local, and with --ssh for these hosts.
func AssumeLocal(ctx context.Context, n *Nodes, again func(hosts ...string) string) {
	n.findUnasked = sync.OnceValue(func() error { return findUnasked(ctx, n.All[0], again) })
}

// findUnasked returns an error that names the other members that this machine knows, or nil if there are none.
func findUnasked(ctx context.Context, here transport.Node, again func(hosts ...string) string) error {
	answer := Ask(ctx, here, Timeout)
	if answer.Err != nil {
		err := fmt.Errorf("--local was assumed, and it is not known whether the cluster has other nodes: %w", answer.Err)
		return hint.New(err, "add --local, and --ssh for the other nodes; or for this node alone: %s", again())
	}
	plane, err := topology.New(topology.Input{Time: time.Now(), Answers: []topology.Answer{answer}}, topology.Choice{})
	if err != nil {
		return err
	}

	names, hosts := otherHosts(plane)
	if len(names) == 0 {
		return nil
	}
	err = fmt.Errorf("--local was assumed, so only this node was asked, and not %s", notation.List(names))
	return hint.New(err, "for all nodes: %s\n  or for this node alone: %s", again(hosts...), again())
}

// otherHosts returns the names and the addresses of the members that were not asked. A member of an external etcd has no name.
func otherHosts(plane *topology.ControlPlane) (names, hosts []string) {
	add := func(name, address string) {
		u, err := url.Parse(address)
		if err != nil {
			return
		}
		if slices.Contains(hosts, u.Hostname()) {
			return
		}
		names = append(names, cmp.Or(name, u.Hostname()))
		hosts = append(hosts, u.Hostname())
	}

	for _, n := range plane.Nodes {
		if n.Host == "" && n.Member != nil && len(n.Member.PeerURLs) > 0 {
			add(n.Name, n.Member.PeerURLs[0])
		}
	}
	for _, address := range plane.External() {
		add("", address)
	}
	return names, hosts
}
