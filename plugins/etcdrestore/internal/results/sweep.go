package results

import (
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// SweepReport is the output of node sweep -o json.
type SweepReport struct {
	cli.TypeMeta
	agent.Swept
}

// Words returns the result as text for the user.
func (r SweepReport) Words() string {
	var p output.Page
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
	var p output.Page
	for _, name := range s.Jobs {
		p.Line("Removed the leftover static pod of %s.", name)
	}
	return p.String()
}
