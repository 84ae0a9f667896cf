package cluster

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/ready"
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
	var p page.Page
	p.Section("%s, %s", page.Joined(" ", "PREPARATIONS", r.Cluster), r.Time.Format(readyTime))
	for _, one := range r.Preparations {
		p.Fact(one.Name, "%s: %s", answerWord(one.Answer), one.Detail)
		p.Fact("", "%s", page.Prefixed("hint: ", one.Hint))
	}
	p.Section("COULD WE RECOVER TODAY?")
	for _, d := range r.Disasters {
		first := "  " + d.Title + strings.Repeat(" ", titleWidth-len(d.Title))
		p.Fold(first, strings.Repeat(" ", len(first)), answerWord(d.Answer)+": "+outcome(d))
	}
	if r.Transfer != nil {
		p.Fold("  ", "  ", "The times of restores include the upload: "+r.Transfer.Words()+".")
	}
	if next := r.next(); len(next) > 0 {
		p.Line("next:")
		for _, c := range next {
			p.Command(c)
		}
	}
	return p.String()
}

// titleWidth is the width of the column with the titles of the disasters.
const titleWidth = 19

func answerWord(a ready.Answer) string {
	if a == ready.Yes {
		return string(a)
	}
	return strings.ToUpper(string(a))
}

// outcome returns the loss and the duration of a recovery, or the preparations that prevent it.
func outcome(d ready.Disaster) string {
	if d.Answer != ready.Yes {
		text := "see " + english.Named("preparation", d.Because)
		if d.Accepted {
			text += " (accepted)"
		}
		return text
	}
	loss := "nothing"
	if *d.LossSeconds > 0 {
		loss = english.Period(time.Duration(*d.LossSeconds)*time.Second) + " of changes"
	}
	if d.Name == ready.Upgrade {
		loss = "all changes since it began"
	}
	return "loses " + loss + ", takes about " + english.Period(time.Duration(d.Seconds)*time.Second)
}

// next returns the commands of all preparations, each once.
func (r readiness) next() (commands []string) {
	for _, one := range r.Preparations {
		for _, c := range one.Next {
			if !slices.Contains(commands, c) {
				commands = append(commands, c)
			}
		}
	}
	return commands
}

// markdown returns the page to print.
func (r readiness) markdown() string {
	var m markdown
	m.line("# %s\n", escape(page.Joined(" ", "Recovery of the cluster", r.Cluster)))
	m.line("The command `ready` made this page on %s. Keep it outside the cluster.", r.Time.Format(readyTime))
	m.line("You also need this program, a kubeconfig, the credentials of the store, and the files that the commands name.")
	if !r.inSet {
		m.line("On another machine, first log in to each node with its ssh key, because the commands refuse unknown host keys.")
	}
	m.line("")
	m.line("- Nodes: %s", escape(english.List(r.Nodes)))
	m.line("- Backup: %s", escape(cmp.Or(r.Backup, "none")))
	drilled := "none is recorded"
	if r.LastDrill != nil {
		drilled = r.LastDrill.UTC().Format(readyTime)
	}
	m.line("- Last restore test: %s", drilled)
	if r.Transfer != nil {
		m.line("- Upload of the backup: %s", escape(r.Transfer.Words()))
	}
	m.section("Could we recover today?")
	m.table("disaster", "answer", "result")
	for _, d := range r.Disasters {
		m.row(d.Title, answerWord(d.Answer), outcome(d))
	}
	m.section("Preparations")
	m.table("preparation", "answer", "details")
	for _, one := range r.Preparations {
		m.row(one.Name, answerWord(one.Answer), page.Joined("; hint: ", one.Detail, one.Hint))
	}
	if next := r.next(); len(next) > 0 {
		m.line("\nRun these commands before a disaster:")
		m.commands(next)
	}
	for _, d := range r.Disasters {
		m.line("\n## %s", strings.ToUpper(d.Title[:1])+d.Title[1:])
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
