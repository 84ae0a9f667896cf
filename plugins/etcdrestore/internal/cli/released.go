package cli

import (
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
)

// The types of this package are released under aliases. No command uses the methods in this file.

// Leave is the released name of Disconnect.
func (o *ClusterOptions) Leave(nodes *fleet.Nodes) { o.Disconnect(nodes) }

// Aimed adds the connection flags to the kubectl commands in a text.
func (o *Options) Aimed(text string) string {
	plugin := Plugin + " " // these commands have the flags at their end, where kubectl expects those of plugins
	return strings.NewReplacer(plugin, plugin, OwnKubectl, OwnKubectl, "kubectl ", "kubectl"+o.Connection()+" ").Replace(text)
}

// AimHint adds the connection flags to the commands in the hint of an error.
func (o *Options) AimHint(err error) error { return o.Hints().Aim(err) }
