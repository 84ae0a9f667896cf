package cluster

import (
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

const (
	// mostFindings is the maximum number of findings that fit the screen.
	mostFindings = 5
	// errorLines is the number of lines that the errors of nodes share. They get more than other findings, because their cause is at the end.
	errorLines = 12
)

// printProblems adds the findings of a control plane in a state, for status and for recover.
func printProblems(p *output.Page, state string, findings []topology.Finding) {
	if len(findings) == 0 || state == topology.StateExternal {
		return
	}

	p.Section("PROBLEMS")
	for i, f := range findings {
		if i == mostFindings-1 && len(findings) > mostFindings {
			p.Line("  and %d more: see -o json", len(findings)-i)
			return
		}

		lines := 2
		if f.Kind == topology.NodeUnhealthy {
			lines = max(lines, errorLines/len(findings))
		}
		p.Fold("  ", "    ", clip(f.Message, lines*(output.Columns-8)))
		if resolvedByHand(f) {
			p.Fold("    ", "    ", f.Resolve)
		}
	}
}

// resolvedByHand reports whether a finding needs more than the commands in the next steps.
func resolvedByHand(f topology.Finding) bool {
	switch f.Kind {
	case topology.NodeUnreachable, topology.EtcdExternal:
		return false
	}
	return f.Resolve != ""
}
