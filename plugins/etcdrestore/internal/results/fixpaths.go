package results

import (
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// FixPathsReport is the output of fix-paths -o json.
type FixPathsReport struct {
	cli.TypeMeta
	nodeapi.FixedPaths
}

// Words returns the result as text for the user.
func (r FixPathsReport) Words() string {
	var p output.Page
	if len(r.Fixes) == 0 {
		p.Line("There is nothing to fix.")
		return p.String()
	}

	manifest := false
	state := "fixed"
	if r.DryRun {
		state = "to fix"
	}

	for _, f := range r.Fixes {
		text := "a barrier at " + f.Path + ", whose old data moves aside"
		if f.Data != "" {
			text = f.Data + " in etcd's manifest, instead of " + f.Path
			manifest = true
		}
		if f.To != "" {
			text = f.Path + " moves to " + f.To + ", so that no backup job copies an old file"
		}
		if f.Node != "" {
			text = f.Node + ": " + text
		}
		p.Fold(fmt.Sprintf("  %-7s ", state), "          ", text)
	}

	switch {
	case r.DryRun:
		p.Section("Nothing was changed. Run it again with --yes.")
	case manifest:
		p.Section("The API server can take a few minutes to return. Set the same directory in the tool that has written the manifest, or its next run stops etcd again.")
	}
	return p.String()
}

// OldPathWords describes what a restore does with the old data or log in dir.
func OldPathWords(part *noderun.Part, dir string) string {
	if part.Mode == noderun.ModeSwap {
		return dir
	}
	return dir + "; it moves aside at the end, and a barrier keeps etcd from starting there"
}

// ForeignWords names the files of other programs that a run moves aside. It returns "" if there are none.
func ForeignWords(part *noderun.Part) string {
	var all []string
	for _, m := range part.Foreign {
		all = append(all, fmt.Sprintf("files that are not etcd's move from %s to %s, so check the jobs that use them: %s",
			m.From, m.To, notation.Some(m.Names, maxNames)))
	}
	return strings.Join(all, "; ")
}

// maxNames is the number of files in a directory that a text names. JSON has all of them.
const maxNames = 20
