package nodeapi

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodeprune"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// PruneRequest selects the files that finished runs have kept.
type PruneRequest struct {
	Runs []string // names or decision IDs; nil: all runs
	All  bool     // include the records of the runs
	Yes  bool     // remove the files, instead of only listing them
}

// Prune lists or removes the files that finished runs have kept.
func (c Client) Prune(ctx context.Context, r PruneRequest) (Pruned, error) {
	return ask[Pruned](ctx, c, request{name: "prune", input: r, timeout: workTimeout, repeat: replayIf(r.Yes)})
}

// Pruned lists the files that finished runs have kept.
type Pruned struct {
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

// FixPathsRequest is the request of FixPaths.
type FixPathsRequest struct {
	Yes bool // make the changes, instead of only listing them
}

// FixPaths lists the changes that keep etcd at its restored data. With yes, it makes them.
func (c Client) FixPaths(ctx context.Context, yes bool) (FixedPaths, error) {
	return ask[FixedPaths](ctx, c, request{name: "fix-paths", input: FixPathsRequest{yes}, timeout: workTimeout, repeat: replayIf(yes)})
}

// FixedPaths lists the changes that keep etcd at its restored data.
type FixedPaths struct {
	DryRun bool      `json:"dryRun"`
	Fixes  []PathFix `json:"fixes"`
}

// PathFix is a change on a node.
type PathFix struct {
	Node string `json:"node,omitempty"`
	noderestore.PathFix
}

// ErrPartlyDone is returned if fix-paths or prune ends early, and has made changes or may have. It is also returned if
// the pods of a StatefulSet do not serve after a rollback.
var ErrPartlyDone = reason.New(reason.PartlyDone, "not finished")
