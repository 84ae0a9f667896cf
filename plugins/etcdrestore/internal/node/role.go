package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// ErrRole is returned if a command needs a part of the control plane that runs on other hosts.
var ErrRole = errors.New("not possible on this host")

// NewCmdNodeRole returns the command "node role", which workstations use.
func NewCmdNodeRole(o *NodeOptions) *cobra.Command {
	machine := false
	cmd := &cobra.Command{
		Use:    "role",
		Hidden: true,
		Short:  "Print as JSON whether this node runs etcd, an API server or both",
		Args:   command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !machine {
				return json.NewEncoder(o.Streams.Out).Encode(node.LookRole(cmd.Context(), o.Config()))
			}
			id, err := machineID(o.Node().Path("/"))
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(o.Streams.Out, id)
			return err
		},
	}

	cmd.Flags().BoolVar(&machine, "machine", false, "print a line that identifies this running machine instead")
	return cmd
}

// machineID returns a text that differs between running machines, even between clones, which have the same
// /etc/machine-id. Nodes in containers share the ID of the boot, but not the network.
func machineID(root string) (string, error) {
	boot, bootErr := bounded.ReadFile("/proc/sys/kernel/random/boot_id", bounded.File)
	network, networkErr := os.Readlink("/proc/self/ns/net")
	name, nameErr := os.Hostname()
	return strings.Join([]string{strings.TrimSpace(string(boot)), network, name, root}, " "), errors.Join(bootErr, networkErr, nameErr)
}

// needsEtcd returns ErrRole on a node whose API server uses the etcds of other hosts. instead is the command
// for the whole cluster.
func (o *NodeOptions) needsEtcd(f *node.Facts, instead hint.Command) error {
	if f.Role().Etcd {
		return nil
	}

	servers, _ := f.Manifests.EtcdServers() // empty while a restore has disabled the manifest
	err := fmt.Errorf("%w: it runs no etcd, its API server uses %s", ErrRole, strings.Join(servers, ", "))
	if len(servers) == 0 {
		return output.WithHint(fmt.Errorf("%w: it runs no etcd", ErrRole), "show the next steps: %s", hint.OnNode("status"))
	}

	var hosts []string
	for _, server := range servers {
		if u, err := url.Parse(server); err == nil {
			hosts = append(hosts, "root@"+u.Hostname())
		}
	}
	return output.WithHint(err, "use a workstation that can log in to the etcd hosts: %s", instead.Via(cli.OverSSH(hosts...)))
}

// needsAPIServer returns ErrRole on a host that only runs etcd.
func needsAPIServer(f *node.Facts) error {
	if f.Role().APIServer {
		return nil
	}
	return output.WithHint(fmt.Errorf("%w: it only runs etcd", ErrRole), "use a control-plane node")
}
