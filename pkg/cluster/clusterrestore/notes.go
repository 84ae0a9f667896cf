package clusterrestore

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// Warnings returns the notes that leave the user something to decide or to do. Call it after Check, because a check may
// show that the snapshot is from this cluster.
func (p *Plan) Warnings() []string {
	own := p.Decision.RollbackOf != "" || p.originChecked()
	return p.Routine.Warnings(p.Notes, own)
}

// originChecked reports whether a node has found the identity of its Kubernetes cluster in the snapshot.
func (p *Plan) originChecked() bool {
	passed := func(r preflight.Result) bool { return r.Check == "SnapshotOrigin" && r.Severity == preflight.OK }
	for _, report := range p.Checks {
		if report != nil && slices.ContainsFunc(report.Results, passed) {
			return true
		}
	}
	return false
}

// routineNotes returns the routine notes of a decision, with what the nodes know about the members in its snapshot.
func (req *Request) routineNotes(d *noderestore.Decision, notes safety.RoutineNotes) safety.RoutineNotes {
	if !slices.ContainsFunc(d.Snapshot.Members, req.hadMember) {
		return notes
	}
	return safety.RoutineNotes{Always: slices.Concat(notes.Always, notes.IfOwn)}
}

// hadMember reports whether the cluster has a member with this ID, or had one before a restore that has led to its
// present data.
func (req *Request) hadMember(id string) bool {
	if isAmong(req.oldVoters(), id) {
		return true
	}
	for _, r := range req.reports() {
		restored := r.Restored != nil && r.Restored.ClusterID == r.Data.ClusterID
		if restored && slices.Contains(r.Restored.Earlier, id) {
			return true
		}
	}
	return false
}
