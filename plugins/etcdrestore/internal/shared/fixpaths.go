package shared

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
)

// FixPathsLong is the help text of fix-paths and node fix-paths.
const FixPathsLong = `Keep etcd at the directory that the last restore or rejoin has given it.

A run moves the old data aside, and leaves a barrier at its path, at which etcd
refuses to start. This command fixes two problems that status reports:

- A tool has written etcd's manifest again, with a path that has a barrier. The
  manifest gets the directory with the data. If the kubelet does not start etcd
  then, the command restarts the kubelet. Set that directory in the tool, too,
  or its next run stops etcd again.
- An earlier path has no barrier, because an older version has left it. The
  path gets one, and its old data moves to PATH-old-ID.

Without --yes nothing is changed. No data is removed.`

// FixPathsWait is printed before the changes are made.
const FixPathsWait = "if a manifest has to change, the kubelet can take three minutes to start etcd"

// FixPathsReport is the output of fix-paths -o json.
type FixPathsReport struct {
	TypeMeta
	DryRun bool      `json:"dryRun"`
	Fixes  []PathFix `json:"fixes"`
}

// PathFix is a change on a node.
type PathFix struct {
	Node string `json:"node,omitempty"`
	noderestore.PathFix
}

// Words returns the result as text for the user.
func (r FixPathsReport) Words() string {
	var p Page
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
