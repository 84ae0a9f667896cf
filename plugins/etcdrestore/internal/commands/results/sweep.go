package results

import (
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/transport/sweep"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"
)

// SweepReport is the output of node sweep -o json.
type SweepReport struct {
	cli.TypeMeta
	sweep.Swept
}

// Words returns the result as text for the user.
func (r SweepReport) Words() string {
	var p page.Page
	if len(r.Removed) == 0 {
		p.Line("Nothing to remove.")
	}
	for _, path := range r.Removed {
		p.Line("removed %s", path)
	}
	return p.String()
}

// AgentSweep is the output of node agent-pod sweep -o json.
type AgentSweep struct {
	cli.TypeMeta
	nodeapi.SweptAgents
}

// Words returns the result as text for the user.
func (s AgentSweep) Words() string {
	var p page.Page
	for _, name := range s.Jobs {
		p.Line("Removed the leftover static pod of %s.", name)
	}
	return p.String()
}
