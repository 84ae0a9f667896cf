package cli

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// namedHosts is the number of hosts that the description of a cluster lists.
const namedHosts = 5

// DescribeCluster returns which cluster a command is about to change: its context and API server, or its hosts. It
// omits a kubeconfig that is not known to belong to these hosts.
func DescribeCluster(o *ClusterOptions, plane *topology.ControlPlane) string {
	if o.StatefulSet.Target != "" {
		return "StatefulSet " + o.StatefulSet.Target + " in " + o.describeServer()
	}

	hosts := append([]string{}, o.SSH...)
	if o.Local {
		hosts = append(hosts, "this machine")
	}
	if len(hosts) == 0 {
		return o.describeServer()
	}

	text := notation.Some(hosts, namedHosts)
	if len(o.SSH) > 0 {
		text = "over ssh: " + text
	}
	if plane != nil && plane.Kubernetes != nil && !plane.Kubernetes.Unproven {
		return o.describeServer() + "; " + text
	}
	return text
}

// describeServer returns the context and the address of the API server, as far as they are known.
func (o *ClusterOptions) describeServer() string {
	var parts []string
	raw, err := o.rawKubeconfig()
	if name := cmp.Or(*o.Context, raw.CurrentContext); err == nil && name != "" {
		parts = append(parts, "context "+name)
	}
	if config, err := o.restConfig(); err == nil {
		parts = append(parts, "API server "+withoutUser(config.Host))
	}
	return strings.Join(parts, ", ")
}

// withoutUser returns an address without the user and the password that it may contain.
func withoutUser(server string) string {
	address, err := url.Parse(server)
	if err != nil {
		return server
	}
	if address.User == nil {
		return server
	}
	address.User = nil
	return address.String()
}
