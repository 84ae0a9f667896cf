package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
)

// Found is a directory with data of etcd that no manifest names.
type Found struct {
	Path     string    `json:"path"`
	Revision int64     `json:"revision"` // of the last change in its database, 0 if the database cannot be read
	Written  time.Time `json:"written"`  // when it was last written

	Began     time.Time `json:"began,omitzero"`      // when etcd or a restore created its content
	ClusterID string    `json:"clusterID,omitempty"` // hexadecimal
	MemberID  string    `json:"memberID,omitempty"`  // hexadecimal
	Replaced  bool      `json:"replaced,omitempty"`  // a restore or a rejoin has given the node other data since it was written
	Restored  bool      `json:"restored,omitempty"`  // it has begun with a snapshot, because it has more revisions than raft entries
	Unstarted bool      `json:"unstarted,omitempty"` // another program has restored it from a snapshot, and etcd has never written to it

	ByContent bool           `json:"byContent,omitempty"` // neither its name nor a run suggests that it belongs to the node's etcd
	Doubt     datacopy.Doubt `json:"doubt,omitempty"`     // why it is not a source: in-use, other-cluster, unproven, unreadable, only-database, rolled-back or on-pvc
}

// needsRepair reports whether only a repair can show what a directory contains, and whether it is a source.
func (f Found) needsRepair() bool {
	return f.Revision == 0 && (f.Doubt == "" || f.Doubt == datacopy.Unreadable)
}

// UnprovenData returns the data with the highest revision that may be the cluster's, and that only the user can choose. It
// also returns the name of its node. That name is "" if no such data has keys.
func (c *ControlPlane) UnprovenData() (on string, highest Found) {
	for _, n := range c.Nodes {
		if n.Report == nil {
			continue
		}
		for _, f := range n.Report.Data.Ignored {
			mayBeOwn := f.Doubt == datacopy.Unproven || f.Doubt == datacopy.OnlyDatabase
			if mayBeOwn && f.Revision > max(highest.Revision, firstRevision) {
				on, highest = n.Name, f
			}
		}
	}
	return on, highest
}

// Directories returns the other directories of the node that contain keys, including kubeadm's copies. r may be nil.
func (r *Report) Directories() []Found {
	if r == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Concat(r.Data.Others, r.BackupData), func(f Found) bool { return f.Revision <= firstRevision })
}

// candidates lists the directories of which one has the current data of a node without a manifest.
func (r *Report) candidates() string {
	all := []string{fmt.Sprintf("%s at revision %d", r.Data.Path, r.Data.Revision)}
	for _, f := range r.Data.Others {
		all = append(all, fmt.Sprintf("%s at revision %d", f.Path, f.Revision))
	}
	return notation.List(all)
}
