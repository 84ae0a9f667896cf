package node

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeserver"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// needsEtcd returns ErrRole on a node whose API server uses the etcds of other hosts. instead is the command
// for the whole cluster.
func (o *NodeOptions) needsEtcd(f *node.Facts, instead hint.Command) error {
	if f.Role().Etcd {
		return nil
	}

	servers, _ := f.Manifests.EtcdServers() // empty while a restore has disabled the manifest
	err := fmt.Errorf("%w: it runs no etcd, its API server uses %s", nodeserver.ErrRole, strings.Join(servers, ", "))
	if len(servers) == 0 {
		return output.WithHint(fmt.Errorf("%w: it runs no etcd", nodeserver.ErrRole), "show the next steps: %s", hint.OnNode("status"))
	}

	var hosts []string
	for _, server := range servers {
		if u, err := url.Parse(server); err == nil {
			hosts = append(hosts, "root@"+u.Hostname())
		}
	}
	return output.WithHint(err, "use a workstation that can log in to the etcd hosts: %s", instead.Via(cli.OverSSH(hosts...)))
}
