package kubeadm

import (
	"net/url"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// ResetEtcdPorts removes the flags from a ClusterConfiguration that move etcd away from kubeadm's ports, and reports them
// as lost. kubeadm gives new members these ports, and expects them when a machine joins.
func (all ManualEdits) ResetEtcdPorts(config map[string]any) {
	const client, peer = "2379", "2380"
	moves := func(f flag) bool {
		switch f.name {
		case "listen-client-urls", "advertise-client-urls":
			return !slices.Contains(portsIn(f.value), client)
		case "listen-peer-urls":
			return !slices.Contains(portsIn(f.value), peer)
		case "etcd-servers":
			return slices.ContainsFunc(portsIn(f.value), func(port string) bool { return port != client })
		}
		return false
	}

	for _, name := range []string{nodesetup.EtcdComponent, nodesetup.APIServerComponent} {
		c := &component{name: name, kept: all.Kept[name], lost: all.Lost[name]}
		newSection(config, name).dropFlags(func(f flag) bool {
			if moves(f) {
				c.revoke(f.String())
			}
			return moves(f)
		})
		all.set(c)
	}
}

// portsIn returns the ports in a list of URLs.
func portsIn(list string) (ports []string) {
	for raw := range strings.SplitSeq(list, ",") {
		if u, err := url.Parse(strings.TrimSpace(raw)); err == nil {
			ports = append(ports, u.Port())
		}
	}
	return ports
}
