package cli

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// identifyTimeout is the time limit for a node to identify its machine.
const identifyTimeout = 10 * time.Second

// WithoutAliases returns the first node for each machine, and closes the other ones. A machine with two names would
// otherwise count as two members, and get each step of a restore twice. A node that does not identify its machine is kept.
func (o *ClusterOptions) WithoutAliases(ctx context.Context, nodes []transport.Node) (distinct []transport.Node) {
	if len(nodes) < 2 {
		return nodes
	}

	ctx, cancel := task.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	machines, errs := nodeapi.All(ctx, nodes, nodeapi.Client.Machine)

	for i, n := range nodes {
		first := slices.Index(machines, machines[i])
		if first == i || errs[i] != nil || machines[i] == "" {
			distinct = append(distinct, n)
			continue
		}

		if !slices.Contains(o.aliases, n.Name()) { // status --watch connects repeatedly
			o.aliases = append(o.aliases, n.Name())
			o.Note("warning: " + output.Clean(n.Name()) + " is the same machine as " + output.Clean(nodes[first].Name()) + ", and is ignored")
		}
		_ = n.Close() // nothing runs on it
	}
	return distinct
}
