package cluster

import (
	"path"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// recoveryReport is the output of recover -o json.
type recoveryReport struct {
	cli.TypeMeta
	Outcome  remedy.Outcome `json:"outcome"`           // nothing, planned (--dry-run), recovered, unverified, or manual (see next)
	State    string         `json:"state,omitempty"`   // of the last survey, as in status; absent after a restore that leaves no problem
	Message  string         `json:"message,omitempty"` // of that survey
	Remedies []*screen      `json:"remedies"`          // in their order
	Next     []string       `json:"next"`              // commands to run next, in this order

	Problems []topology.Finding `json:"problems,omitempty"`     // that remain, as in status
	Stake    string             `json:"stake,omitempty"`        // what is at stake until the manual steps are taken
	Runbook  string             `json:"runbook,omitempty"`      // page of the manual for what remains
	Warning  string             `json:"warning,omitempty"`      // about the cluster after a complete restore
	Kubectl  string             `json:"kubectlError,omitempty"` // why your kubeconfig does not reach the cluster that works

	Refused []*remedy.Action `json:"refused,omitempty"` // actions that a node has refused before the question

	Failures []results.NodeFailure `json:"failures,omitempty"` // what the nodes know about the problems that remain

	Restore *clusterResult `json:"restore,omitempty"` // as restore prints it
	Check   *proof.Report  `json:"check,omitempty"`

	hints    hint.Target        // for the command that prints Runbook
	unquoted []topology.Finding // the Problems that Message does not repeat; nil: all

	introduced bool // Message has preceded a question, and is still on the screen
}

// runbookCommand returns the command that prints the runbook, or "" if there is none.
func (r recoveryReport) runbookCommand() string {
	if r.Runbook == "" {
		return ""
	}
	return hint.Help(strings.TrimSuffix(path.Base(r.Runbook), ".md")).For(r.hints)
}

func (r recoveryReport) Words() string {
	var p output.Page
	switch r.Outcome {
	case remedy.OnlyPlanned:
		return r.Remedies[0].Words() + "This was a dry run: nothing was changed.\n"
	case remedy.NothingToDo:
		p.Line("Nothing to recover: %s", r.Message)
	case remedy.NeedsPerson:
		if r.introduced {
			p.Line("No node was given up.")
		} else {
			p.Fold("", "  ", strings.ToUpper(r.State)+": "+r.Message)
		}
		p.Fact("At stake:", "%s", r.Stake)
	case remedy.Unverified:
		p.Line("Restored, but not verified: run %s", r.Restore.Run)
	default:
		r.printSuccess(&p)
		if last := r.Remedies[len(r.Remedies)-1]; last.Remedy != remedy.Act {
			p.Fact("Action:", "%s", output.Shorten(strings.TrimPrefix(last.Does, last.before), 135))
		}
		if slices.ContainsFunc(r.Remedies, func(s *screen) bool { return s.Source != nil && s.Source.Partial() }) {
			p.Fact("Data loss:", "keys may be missing, outdated or back from deletion")
		}
	}

	r.printActions(&p)
	for _, s := range r.Remedies {
		p.Fact("Snapshot:", "%s", s.Snapshot)
	}
	printOpenChecks(&p, r.Check, r.Message)
	p.Fact("Warning:", "%s", r.Warning)
	p.Fact("Warning:", "%s", clip(output.Prefixed("kubectl fails: ", r.Kubectl), 3*(output.Columns-output.LabelWidth)))
	p.Fact("Runbook:", "%s", r.runbookCommand())
	problems := r.Problems
	if r.unquoted != nil {
		problems = r.unquoted
	}
	printProblems(&p, r.State, problems)
	results.FailureWords(&p, r.Failures, r.Message)
	if r.Outcome == remedy.NeedsPerson && len(r.Problems)+len(r.Failures) > 0 {
		p.Section("")
	}

	if len(r.Next) > 0 {
		p.Line("next:")
	}
	for _, c := range r.Next {
		p.Command(c)
	}
	return p.String()
}

// printOpenChecks adds the checks that have not passed, or only because they accept absent workers. It omits the
// evidence with which the verdict begins. report may be nil.
func printOpenChecks(p *output.Page, report *proof.Report, verdict string) {
	if report == nil {
		return
	}
	for _, c := range report.Results {
		hasAbsentWorkers := c.Check == "Nodes" && len(report.NodeProblems) > 0
		switch {
		case c.State == proof.Failed && strings.HasPrefix(verdict, c.Evidence):
			p.Fact(c.Check+":", "%s", c.State)
		case c.State != proof.OK || hasAbsentWorkers:
			p.Fact(c.Check+":", "%s: %s", c.State, c.Evidence)
		}
	}
}

// afterwards returns the steps after a restore, in short.
func (r clusterResult) afterwards() (steps []string) {
	var others output.Page
	r.restartOthers(&others)
	if others.String() != "" {
		steps = append(steps, "# restart the etcd clients on other hosts, which may cache the old data")
	}

	if len(r.paused) > 0 {
		steps = append(steps, "# if you have paused Argo CD or Flux, resume it")
	}
	if len(r.Excluded) > 0 {
		steps = append(steps, "# "+notation.List(r.Excluded)+" must not boot with the old data; to add nodes again, see:", hint.Plugin("status").For(r.hints))
	}
	if r.Unarchived != "" {
		steps = append(steps, "# the restore has removed the scheduled backup; to bring it back:", r.Reinstall)
	}
	return append(steps, "# when everything works, remove the old data:", hint.Plugin("prune", r.Run).For(r.hints))
}

// printSuccess adds the headline for a cluster that has passed all checks. These do not cover all that status reports.
func (r recoveryReport) printSuccess(p *output.Page) {
	if r.State != topology.StateDegraded {
		p.Line("Recovered: all checks have passed.")
		return
	}
	p.Line("Repaired in part: the cluster works, but a problem remains.")
	p.Fold("", "  ", strings.ToUpper(r.State)+": "+r.Message)
}
