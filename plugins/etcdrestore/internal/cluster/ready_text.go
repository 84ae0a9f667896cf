package cluster

import (
	"cmp"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/ready"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// readiness is the output of ready -o json.
type readiness struct {
	cli.TypeMeta
	*ready.Report

	asMarkdown, inSet bool
}

const readyTime = "2006-01-02 15:04:05 MST"

// Words returns the result as text for the user. The answers come last, because the end of the output is always visible.
func (r readiness) Words() string {
	if r.asMarkdown {
		return r.markdown()
	}

	var p output.Page
	p.Section("%s, %s", output.Joined(" ", "PREPARATIONS", r.Cluster), r.Time.Format(readyTime))
	for _, one := range r.Preparations {
		p.Fact(one.Name, "%s: %s", answerWord(one.Answer), one.Detail)
		p.Fact("", "%s", output.Prefixed("hint: ", one.Hint))
	}

	p.Section("RECOVERY READINESS")
	for _, d := range r.Disasters {
		first := "  " + d.Title + ":" + strings.Repeat(" ", titleWidth-len(d.Title))
		separator := ": "
		if d.Answer == ready.Yes { // the outcome has labels of its own
			separator = ". "
		}
		p.Fold(first, strings.Repeat(" ", len(first)), answerWord(d.Answer)+separator+r.outcome(d))
	}
	if r.Transfer != nil {
		p.Fold("  ", "  ", "The restore times include the upload: "+r.Transfer.Words()+".")
	}

	if next := r.NextCommands(); len(next) > 0 {
		p.Line("next:")
		for _, c := range next {
			p.Command(c)
		}
	}
	if again := r.Again(); again != "" {
		p.Line("then check again:")
		p.Command(again)
	}
	return p.String()
}

// titleWidth is the width of the column with the titles of the disasters, without the colon.
const titleWidth = 20

func answerWord(a ready.Answer) string {
	if a == ready.Yes {
		return string(a)
	}
	return strings.ToUpper(string(a))
}

// outcome returns the data loss and the duration of a recovery, or why the answer is not yes.
func (r readiness) outcome(d ready.Disaster) string {
	if d.Answer != ready.Yes {
		text := r.Cause(d)
		if d.Accepted {
			text += " (accepted)"
		}
		return text
	}

	loss := "none"
	if *d.LossSeconds > 0 {
		loss = notation.Period(time.Duration(*d.LossSeconds) * time.Second)
	}
	if d.Name == ready.Upgrade {
		loss = "all changes since the upgrade began"
	}
	return "Data loss: " + loss + ". Recovery time: about " + notation.Period(time.Duration(d.Seconds)*time.Second)
}

// markdown returns the page to print.
func (r readiness) markdown() string {
	var m markdown
	m.line("# %s\n", escape(output.Joined(" ", "Recovery runbook for the cluster", r.Cluster)))
	m.line("The `ready` command generated this runbook on %s. Keep it outside the cluster.", r.Time.Format(readyTime))
	m.line("You also need this program, a kubeconfig, the backup storage credentials, and the files that the commands refer to.")
	if !r.inSet {
		m.line("On another machine, first log in to each node with its ssh key, because the commands refuse unknown host keys.")
	}

	m.line("")
	m.line("- Nodes: %s", escape(notation.List(r.Nodes)))
	m.line("- Backup: %s", escape(cmp.Or(r.Backup, "none")))
	drilled := "none is recorded"
	if r.LastDrill != nil {
		drilled = r.LastDrill.UTC().Format(readyTime)
	}
	m.line("- Last restore test: %s", drilled)
	if r.Transfer != nil {
		m.line("- Backup upload: %s", escape(r.Transfer.Words()))
	}

	m.section("Recovery readiness")
	m.table("Disaster", "Recoverable", "Details")
	for _, d := range r.Disasters {
		m.row(d.Title, answerWord(d.Answer), r.outcome(d))
	}

	m.section("Preparations")
	m.table("Preparation", "Ready", "Details")
	for _, one := range r.Preparations {
		m.row(one.Name, answerWord(one.Answer), output.Joined("; hint: ", one.Detail, one.Hint))
	}

	if next := r.NextCommands(); len(next) > 0 {
		m.line("\nRun these commands before a disaster:")
		m.commands(next)
	}

	for _, d := range r.Disasters {
		m.line("\n## %s", d.Title)
		for i, step := range d.Steps {
			m.line("\n**%d.** %s", i+1, escape(step.Text))
			m.commands(step.Commands)
		}
	}
	return m.String()
}

// commands adds a block of shell commands. Each one stays on one line, so that no argument can end the block.
func (m *markdown) commands(all []string) {
	if len(all) == 0 {
		return
	}
	m.line("\n```sh")
	for _, c := range all {
		m.line("%s", output.Clean(strings.ReplaceAll(c, "\n", " ")))
	}
	m.line("```")
}
