package nodeapi

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// PastRestore is a restore or a rebuild of a whole cluster. A StatefulSet stores it as JSON.
type PastRestore struct {
	ID         string    `json:"id"`
	Begun      time.Time `json:"begun"`
	State      string    `json:"state"`                // a journal.Outcome, StateUnfinished or StateMixed; "" if it is not known
	HasOldData bool      `json:"hasOldData,omitempty"` // it has replaced data, which may have been pruned since
	ClusterID  string    `json:"clusterID,omitempty"`  // of the new cluster
	Revision   int64     `json:"restoredRevision,omitempty"`
	RollbackOf string    `json:"rollbackOf,omitempty"` // ID of the restore that it undoes
	IsRebuild  bool      `json:"isRebuild,omitempty"`
}

// States of a PastRestore that has no common outcome.
const (
	StateUnfinished = "unfinished" // on any node
	StateMixed      = "mixed"      // it has ended differently on the nodes
)

// History contains the restores of a cluster, the newest first. Rejoins are not part of it.
type History []PastRestore

// NewHistory combines the runs of several nodes. Each list has the newest run first.
func NewHistory(lists ...[]Run) History {
	var h History
	for _, runs := range lists {
		for i, run := range runs {
			retried := run.RunPlan != nil && FindRun(runs, run.DecisionID) != &runs[i]
			if !run.IsA(noderejoin.Kind) && !retried {
				h = h.With(restoreOf(run))
			}
		}
	}
	return h
}

// restoreOf returns a restore as one node has recorded it.
func restoreOf(run Run) PastRestore {
	r := PastRestore{ID: run.Name, Begun: notation.TimeOfRunID(run.Name)}
	if run.Begun != nil {
		r.Begun = *run.Begun
	}
	if run.RunPlan == nil {
		return r
	}

	r.ID = run.DecisionID
	r.ClusterID = run.ClusterID
	r.Revision = run.Revision
	r.RollbackOf = cmp.Or(run.RollbackOf, run.ManifestsOf) // earlier versions have only recorded the rollback of a downgrade
	r.IsRebuild = !run.IsA(noderestore.Kind)
	r.HasOldData = run.Committed && !r.IsRebuild
	r.State = StateUnfinished
	if run.Finished() {
		r.State = run.State
	}
	return r
}

// With adds a restore, or combines it with another node's record of it.
func (h History) With(r PastRestore) History {
	if known := h.Find(r.ID); known != nil {
		known.HasOldData = known.HasOldData || r.HasOldData
		known.State = combine(known.State, r.State)
		return h
	}

	h = append(h, r)
	slices.SortFunc(h, func(a, b PastRestore) int { return cmp.Or(b.Begun.Compare(a.Begun), cmp.Compare(b.ID, a.ID)) })
	return h
}

// combine returns the state of a restore that has these states on two nodes.
func combine(a, b string) string {
	switch {
	case a == b:
		return a
	case a == StateUnfinished, b == StateUnfinished:
		return StateUnfinished
	}
	return StateMixed
}

// Find returns the restore with an ID, or nil.
func (h History) Find(id string) *PastRestore {
	if i := slices.IndexFunc(h, func(r PastRestore) bool { return r.ID == id }); i >= 0 {
		return &h[i]
	}
	return nil
}

// ToUndo returns the restore that a user means by "the last restore": the newest one, if it is complete or unfinished,
// and is not a rollback. Otherwise the error says why the user has to name one.
func (h History) ToUndo() (PastRestore, error) {
	if len(h) == 0 {
		return PastRestore{}, errors.New("no restore is recorded")
	}

	r := h[0]
	if i := slices.IndexFunc(h, r.mayPrecede); i >= 0 {
		return r, fmt.Errorf("it is not known whether %s or %s is the newest restore", r.ID, h[i].ID)
	}
	return r, r.checkUndoable()
}

// mayPrecede reports whether the ID or the revision of another restore is later. The clocks of the nodes may have been wrong.
func (r PastRestore) mayPrecede(other PastRestore) bool {
	hasHigherRevision := r.Revision > 0 && other.HasOldData && other.Revision > r.Revision
	return hasHigherRevision || notation.TimeOfRunID(other.ID).After(notation.TimeOfRunID(r.ID))
}

func (r PastRestore) checkUndoable() error {
	complete := r.State == string(journal.Complete)
	switch {
	case r.State == "":
		return fmt.Errorf("the result of the newest restore, %s, is not known", r.ID)
	case r.IsRebuild:
		return fmt.Errorf("the newest operation, %s, is a rebuild, which has no old data", r.ID)
	case r.RollbackOf != "" && complete:
		return fmt.Errorf("restore %s has already been rolled back, by %s", r.RollbackOf, r.ID)
	case r.RollbackOf != "" && r.State == StateUnfinished:
		return fmt.Errorf("restore %s is already being rolled back, by %s", r.RollbackOf, r.ID)
	case r.RollbackOf != "":
		return fmt.Errorf("the newest operation, %s, is a rollback of restore %s that has failed or was canceled", r.ID, r.RollbackOf)
	case complete, r.State == StateUnfinished:
		return nil
	case r.State == StateMixed:
		return fmt.Errorf("the newest restore, %s, has ended differently on the nodes", r.ID)
	}
	return fmt.Errorf("the newest restore, %s, has already been %s", r.ID, r.State)
}
