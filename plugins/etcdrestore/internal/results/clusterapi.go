package results

import (
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

const whyPause = "Cluster API can replace machines and remove etcd members meanwhile. Pause it in the management cluster first, and resume it afterwards:"

// PauseWarning returns why and how to pause Cluster API, with a line for each command. It returns "" if c is nil.
func PauseWarning(c *nodesetup.ManagedCluster) string {
	if c == nil {
		return ""
	}
	return whyPause + "\n" + strings.Join(c.Pause(), "\n")
}

// PrintPause adds that warning. c may be nil.
func PrintPause(p *output.Page, c *nodesetup.ManagedCluster) {
	if c != nil {
		printCommands(p, whyPause, c.Pause())
	}
}

// PrintResume adds how to end the pause. c may be nil.
func PrintResume(p *output.Page, c *nodesetup.ManagedCluster) {
	if c != nil {
		printCommands(p, "When all Nodes are ready, resume Cluster API in the management cluster:", c.Resume())
	}
}

func printCommands(p *output.Page, text string, commands []string) {
	p.Line("%s", text)
	for _, command := range commands {
		p.Command(command)
	}
}
