package shared

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/nodeprune"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// PruneLong is the help text of prune and node prune.
const PruneLong = `List the files that finished restores and rejoins have kept: old data
directories, snapshots of them, keys from older versions, and with --all also
the records of the runs, with the original manifests. Without --yes nothing is
removed. Removed data cannot be restored, and a rollback is no longer possible.

The directories that etcd uses and the files that an unfinished run needs are
always kept. The old data of the newest run is kept unless you name that RUN.`

// PruneFlags contains the flags of prune and node prune.
type PruneFlags struct {
	All bool
	Yes bool
}

// AddFlags adds the flags to fs.
func (o *PruneFlags) AddFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&o.All, "all", false, "include the runs themselves, except the newest")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "remove it, instead of only showing it")
}

// PruneReport is the output of prune -o json.
type PruneReport struct {
	TypeMeta
	DryRun bool        `json:"dryRun"`
	Items  []PruneItem `json:"items"`
	Runs   int         `json:"runs"` // number of runs that are kept; with --all, they are also in Items
}

// PruneItem is a file or directory that was kept.
type PruneItem struct {
	Node string `json:"node,omitempty"`
	nodeprune.Item
	Removed bool `json:"removed"`
}

// Words returns the result as text for the user.
func (r PruneReport) Words() string {
	var p Page
	if len(r.Items) == 0 {
		p.Line("No old data is kept.")
		r.runWords(&p)
		return p.String()
	}
	size, n := int64(0), 0
	for _, i := range r.Items {
		state := "removable"
		switch {
		case i.Removed:
			state = "removed"
		case i.Keep != "":
			state = "kept"
		}
		if i.Keep == "" {
			size, n = size+i.Size, n+1
		}
		text := Joined(": ", i.Node, Joined(" ", string(i.Kind), i.Path, Parens(output.Size(i.Size))))
		if i.Keep != "" {
			text += ": " + i.Keep
		}
		p.Fold(fmt.Sprintf("  %-9s ", state), "            ", text)
	}
	switch {
	case n == 0:
		p.Section("None of it can be removed.")
	case r.DryRun:
		p.Section("Nothing was removed. Run it again with --yes to remove the removable files permanently: %s.", output.Size(size))
	default:
		p.Section("%s removed.", output.Size(size))
	}
	r.runWords(&p)
	return p.String()
}

// runWords adds the number of runs that are not among the items.
func (r PruneReport) runWords(p *Page) {
	if r.Runs > 0 {
		p.Line("Also kept: %s, with the original manifests. To see what can be removed, add --all.", Count(r.Runs, "run"))
	}
}
