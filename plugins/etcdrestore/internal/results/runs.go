package results

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// RunReport is the output of node runs RUN -o json.
type RunReport struct {
	cli.TypeMeta
	nodeapi.Journal
}

// NewRunReport returns the output for a journal.
func NewRunReport(j nodeapi.Journal) RunReport { return RunReport{cli.Kind("NodeRun"), j} }

// Words returns the result as text for the user.
func (r RunReport) Words() string {
	var p output.Page
	p.Line("%s", r.Line())
	p.Fact("Plan:", "%s", r.PlanHash)
	for _, f := range r.Kept {
		p.Fact("Kept file:", "%s", f.Path)
	}

	p.Raw("")
	p.Raw(fmt.Sprintf("%-8s  %-8s  %-9s  %s", "STARTED", "TOOK", "STATE", "STEP"))
	for _, s := range r.Steps {
		took := ""
		if s.Begun != nil && s.Ended != nil {
			took = s.Ended.Sub(*s.Begun).Round(time.Millisecond).String()
		}
		begun := ""
		if s.Begun != nil {
			begun = s.Begun.Format("15:04:05")
		}

		p.Raw(fmt.Sprintf("%-8s  %-8s  %-9s  %s", begun, took, EventWords(s.Event), output.Shorten(s.Name, 49)))
		for _, line := range strings.Split(s.Error, "\n") {
			if line = output.Clean(line); line != "" {
				p.Fold("          ", "          ", line)
			}
		}
	}
	return p.String()
}

// EventWords returns the text for an event.
func EventWords(event string) string {
	if event == string(journal.Intent) {
		return "started"
	}
	return event
}

// RunList is the output of node runs -o json.
type RunList struct {
	cli.TypeMeta
	nodeapi.RunList
}

// Words returns the result as text for the user.
func (l RunList) Words() string {
	var p output.Page
	if len(l.Items) == 0 {
		p.Line("No restores or rejoins are recorded in %s.", l.Path)
	}
	for _, r := range l.Items {
		p.Fold("", "    ", r.Line())
		p.Fold("    ", "    ", output.Prefixed("plan ", r.PlanHash))
	}
	return p.String()
}
