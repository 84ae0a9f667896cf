package cli

import (
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
)

// The types of this package are released under aliases. No command uses the methods in this file.

// Leave is the released name of Disconnect.
func (o *ClusterOptions) Leave(nodes *fleet.Nodes) { o.Disconnect(nodes) }
