package clusterrestore

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// Request has everything from which the plan of a restore is made.
type Request struct {
	Source *Source
	Stored *Plan  // a plan from a file; nil: a new plan is made
	Text   []byte // of that file, as JSON

	// The user's choices.
	Choice    topology.Choice
	Destroyed []string // old members that will never run with their data again
	Downgrade bool     // the manifests return to the version of the snapshot
	Mode      string   // --data-dir-mode; "" is the mode with which an upgrade of kubeadm keeps the data directory
	Ignore    []string // preflight checks whose errors become warnings
	Estimate  bool     // the plan gets the time for the transfers, which a run does not wait for

	// For a return to the old data of an earlier restore.
	RollbackOf  string // ID of that restore; "" for other snapshots
	ManifestsOf string // the same ID, if the manifests that it has replaced return
	WasSplit    bool   // that restore has replaced several clusters
	Abandon     bool   // in a StatefulSet: it may be given up if it is committed, but not finished

	// The state of the nodes. The caller of SurveyAndPlan only sets Plane, and only if it has a survey with Choice.
	Plane    *topology.ControlPlane
	Nodes    map[string]topology.Report // nodes to restore, by the names of their members
	Others   []topology.Report          // reports of nodes that are not restored, but know the old cluster
	Excluded []string                   // names of nodes that are not restored
	Split    *topology.Split            // nil unless the nodes have the data of several clusters
	Now      time.Time
	Rejoin   func(node string) string // returns the command with which a node can rejoin later; nil: it needs no flags

	sample func() (fleet.FileSizes, error) // nil before BeginEstimate
}
