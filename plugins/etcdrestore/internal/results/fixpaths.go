package results

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/page"
)

// FixPathsReport is the output of fix-paths -o json.
type FixPathsReport struct {
	cli.TypeMeta
	nodeapi.FixedPaths
}

// Words returns the result as text for the user.
func (r FixPathsReport) Words() string {
	var p page.Page
	if len(r.Fixes) == 0 {
		p.Line("There is nothing to fix.")
		return p.String()
	}
	manifest, state := false, "fixed"
	if r.DryRun {
		state = "to fix"
	}
	for _, f := range r.Fixes {
		text := "a barrier at " + f.Path + ", whose old data moves aside"
		if f.Data != "" {
			text, manifest = f.Data+" in etcd's manifest, instead of "+f.Path, true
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
func OldPathWords(part *noderestore.Part, dir string) string {
	if part.Mode == noderestore.ModeSwap {
		return dir
	}
	return dir + "; it moves aside at the end, and a barrier keeps etcd from starting there"
}
