package results

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// PruneReport is the output of prune -o json.
type PruneReport struct {
	cli.TypeMeta
	nodeapi.Pruned
}

// Words returns the result as text for the user.
func (r PruneReport) Words() string {
	var p output.Page
	if len(r.Items) == 0 {
		p.Line("No old data is kept.")
		r.runWords(&p)
		return p.String()
	}

	var size int64
	n := 0
	for _, i := range r.Items {
		state := "removable"
		switch {
		case i.Removed:
			state = "removed"
		case i.Keep != "":
			state = "kept"
		}
		if i.Keep == "" {
			size += i.Size
			n++
		}

		text := output.Joined(": ", i.Node, output.Joined(" ", string(i.Kind), output.Parens(output.Size(i.Size))), i.Keep)
		p.Fold(fmt.Sprintf("  %-9s ", state), "            ", text)
		p.Command("  " + i.Path) // with two run IDs, it needs a line of its own
	}

	switch {
	case n == 0:
		p.Section("None of it can be removed.")
	case r.DryRun:
		p.Section("Nothing was removed. To delete the removable files (%s) permanently, run it again with --yes.", output.Size(size))
	default:
		p.Section("%s removed.", output.Size(size))
	}
	r.runWords(&p)
	return p.String()
}

// runWords adds the number of runs that are not among the items.
func (r PruneReport) runWords(p *output.Page) {
	if r.Runs > 0 {
		p.Line("Also kept: %s, with the original manifests. To see what can be removed, add --all.", output.Count(r.Runs, "restore record"))
	}
}
