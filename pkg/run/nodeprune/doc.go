// Package nodeprune removes what old runs have left on a node: data directories that restores
// and rejoins have replaced, snapshots of them, keys, and the runs themselves. It also removes the copies
// of files that recover has changed.
//
// Find lists them and removes nothing, so that the user can decide first (I3). It only knows data directories from
// the plans of finished runs. These stay, and Find gives the reason:
//
//   - the directories that etcd uses, and their parent directories;
//   - the barriers at the earlier paths of these directories (I11);
//   - files in old directories that are not etcd's;
//   - the copy of a file that the node's configuration names, and that is missing in its place;
//   - directories that an unfinished run needs;
//   - the old data of the newest run, unless the user names that run;
//   - the newest run itself, which records the highest known revision.
package nodeprune

import (
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
)

// ErrInUse is returned if a directory cannot be removed now.
var ErrInUse = errors.New("in use")

// Kind is the kind of an item.
type Kind string

// The kinds.
const (
	Data     Kind = "data"     // a data directory of etcd
	Log      Kind = "log"      // a separate log directory of etcd
	Snapshot Kind = "snapshot" // a snapshot of old data
	Run      Kind = "run"      // a run's plan, journal and original manifests
	Keys     Kind = "keys"     // private keys of the cluster's CAs, which older versions left in the run of a rebuild
	Copies   Kind = "copies"   // the files that an action of recover has replaced or moved, which can include private keys
	other    Kind = "other"    // a file or directory of another program in old data; it always stays
)

// Item is a file or directory that a run has left.
type Item struct {
	Kind Kind   `json:"kind"`
	Run  string `json:"run"` // name of the run; empty for the kind copies
	Path string `json:"path"`
	Size int64  `json:"size"`           // of all files, in bytes
	Keep string `json:"keep,omitempty"` // why it cannot be removed; "": it can

	earlier barrier.Path // if the item is in a path that etcd had before; otherwise empty
}
