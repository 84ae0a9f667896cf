package clusterrestore

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// APIVersion and Kind identify a plan, so that other files are not mistaken for a plan.
const (
	APIVersion = "etcd-restore/v1"
	Kind       = "ClusterPlan"
)

// Plan is everything that a restore of a control plane will do. Nodes are identified by the
// names of their members.
type Plan struct {
	APIVersion string                  `json:"apiVersion"`
	Kind       string                  `json:"kind"`
	Created    time.Time               `json:"created"`
	Decision   noderestore.Decision    `json:"decision"`
	Nodes      map[string]noderun.Part `json:"nodes"`
	Excluded   []string                `json:"excluded"` // nodes that are not restored, and must not boot with their old data
	Loss       Loss                    `json:"loss"`
	Estimates  Estimates               `json:"estimates"`
	Versions   map[string]string       `json:"versions"` // etcd's version on each node
	Notes      []string                `json:"notes"`
	Routine    safety.RoutineNotes     `json:"routineNotes,omitzero"` // the notes that leave nothing to decide or to do
	Kubelets   *Kubelets               `json:"kubelets,omitempty"`    // only for a downgrade

	// Checks are the results of the checks on each node when the plan was made. A run
	// checks again.
	Checks map[string]*preflight.Report `json:"preflight,omitempty"`

	// These fields are not stored. SurveyAndPlan also sets them in a plan from a file.
	Request   Request `json:"-"` // has the source, and the survey before the restore
	Members   Nodes   `json:"-"`
	Urgent    bool    `json:"-"` // see IsUrgent
	Divergent bool    `json:"-"` // the snapshot has the highest revision, but the members have different data
}

// Loss describes the changes after the snapshot, which are lost.
type Loss struct {
	SnapshotRevision int64     `json:"snapshotRevision"`
	NewestRevision   int64     `json:"newestRevision"`
	NewestFrom       string    `json:"newestFrom"`
	SnapshotTime     time.Time `json:"snapshotTime"`
	NewestTime       time.Time `json:"newestTime,omitzero"`     // last known time at which the old cluster served
	WindowSeconds    float64   `json:"windowSeconds,omitempty"` // time between SnapshotTime and NewestTime; 0 if unknown

	Objects *kubediff.RestoreSummary `json:"objects,omitempty"` // only for a control plane
}

// Estimates are the expected costs of a restore. Sizes are in bytes.
type Estimates struct {
	DowntimeSeconds float64          `json:"downtimeSeconds"` // without any API server
	UploadBytes     int64            `json:"uploadBytes"`     // to all nodes with an etcd together, before compression
	SpaceBytes      int64            `json:"spaceBytes"`      // on each node
	FreeBytes       map[string]int64 `json:"freeBytes"`       // in the file system of etcd's data, for the nodes on which it is known

	Transfer *fleet.TransferEstimate `json:"transfer,omitempty"` // of the snapshot, before the downtime; only the command plan sets it
}

// Decode reads a plan. It returns an error for unknown fields, because a later version may
// rely on them.
func Decode(text []byte) (*Plan, error) {
	var p Plan
	if err := notation.DecodeDocument(text, APIVersion, Kind, &p); err != nil {
		err = fmt.Errorf("%w: %w", ErrPlan, err)
		if notation.KindOfDocument(text) == noderestore.Kind {
			err = hint.New(err, "it is for one node: use it with %s", hint.Plugin("node restore"))
		}
		return nil, err
	}
	maps.DeleteFunc(p.Checks, func(_ string, r *preflight.Report) bool { return r == nil })
	return &p, p.check()
}

// check checks that the plan has a part for each member of the new cluster, and no other
// part. It decodes the plan of each node in the same way as the node.
func (p *Plan) check() error {
	cluster, err := p.Decision.Cluster()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrPlan, err)
	}

	var members []string
	for _, m := range cluster.Members {
		members = append(members, m.Name)
	}
	slices.Sort(members)
	names := slices.DeleteFunc(p.Names(), func(name string) bool { return !p.hasEtcd(name) })
	if !slices.Equal(names, members) {
		return fmt.Errorf("%w: it has parts for %q, and members %q", ErrPlan, names, members)
	}

	for name := range p.Nodes {
		text, err := p.node(name).Encode()
		if err == nil {
			_, err = noderestore.Decode(text)
		}
		if err != nil {
			return fmt.Errorf("%w: node %s: %w", ErrPlan, name, err)
		}
	}
	return nil
}

// hasEtcd reports whether a node is a member. The others only have an API server. It returns true if the node has not
// created its part yet.
func (p *Plan) hasEtcd(name string) bool {
	part := p.Nodes[name]
	return part.Empty() || part.Mode != ""
}

// Names returns the names of the nodes, sorted.
func (p *Plan) Names() []string { return slices.Sorted(maps.Keys(p.Nodes)) }

// node returns the plan for one node.
func (p *Plan) node(name string) *noderestore.Plan {
	n := noderestore.NewPlan(p.Decision, p.Created)
	n.Node = p.Nodes[name]
	n.Notes = append(n.Notes, p.Notes...) // for the report
	return n
}

// ID returns the ID of the decision. It identifies the run on all nodes.
func (p *Plan) ID() string { return p.Decision.ID }

// CheckUnchanged checks that an earlier plan still matches the present state of the control
// plane. Check compares the parts of the nodes, on the nodes.
func (p *Plan) CheckUnchanged(req Request) error {
	req.Destroyed = p.Decision.Destroyed
	if names := req.names(); !slices.Equal(names, p.Names()) {
		return hint.New(fmt.Errorf("%w: the nodes are %q, and the plan is for %q", noderun.ErrChanged, names, p.Names()), "make a new plan")
	}
	if req.Split != nil && len(p.Decision.OldClusters) == 0 {
		return hint.New(fmt.Errorf("%w: the nodes now have the data of several clusters", noderun.ErrChanged), "make a new plan")
	}

	for _, e := range req.evidence() {
		if err := e.ClearedBy(p.Decision.Revision); err != nil {
			return hint.New(err, "make a new plan")
		}
	}

	for _, v := range req.oldVoters() {
		if !isAmong(p.Decision.Old, v.ID) {
			return hint.New(fmt.Errorf("%w: %s, with the ID %s, is a member of the old cluster that the plan does not know", noderun.ErrChanged, v.Name, v.ID), "make a new plan")
		}
	}

	_, err := req.oldQuorum(&p.Decision, nil)
	return err
}
