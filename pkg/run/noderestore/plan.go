package noderestore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// APIVersion and Kind identify the file of a plan.
const (
	APIVersion = "etcd-restore/v1"
	Kind       = "NodePlan"
)

// ErrPlan is returned if a file is not a plan, or not a plan for this node.
var ErrPlan = errors.New("not a plan for this node")

// Plan describes everything that a restore will do on a node.
type Plan struct {
	APIVersion string       `json:"apiVersion"`
	Kind       string       `json:"kind"`
	Created    time.Time    `json:"created"`
	Decision   Decision     `json:"decision"`
	Node       noderun.Part `json:"node"` // empty if the plan only contains a decision
	Notes      []string     `json:"notes"`

	// HoldSeconds is how long a run waits for journal.Go after it has staged. If it is 0, the run does not
	// wait.
	HoldSeconds int64 `json:"holdSeconds,omitempty"`

	// StopFirst is true if the cluster is down. The control plane then stops while the new data is written.
	StopFirst bool `json:"stopFirst,omitempty"`

	// AwaitsSnapshot is true if the run begins while the snapshot is copied to the node. It waits for at most holdSeconds.
	AwaitsSnapshot bool `json:"awaitsSnapshot,omitempty"`

	// Checks contains the results of the checks when the plan was made. A run repeats the checks.
	Checks *preflight.Report `json:"preflight,omitempty"`

	// Past replaces the snapshot while a node that does not have it yet plans a downgrade. A run does not use it.
	Past *downgrade.Past `json:"past,omitempty"`
}

// Decision contains everything that is the same for all members. It is made once.
type Decision struct {
	// ID is the end of the names of all files and directories that the restore creates. kubeadm's
	// configuration contains one data directory for all nodes, so the new directory must have the same name
	// on all of them.
	ID             string         `json:"id"`
	Snapshot       Snapshot       `json:"snapshot"`
	Token          string         `json:"initialClusterToken"`
	InitialCluster string         `json:"initialCluster"`
	ClusterID      string         `json:"clusterID"` // in hexadecimal, like etcd prints it
	TargetVersion  string         `json:"targetVersion"`
	Proof          revision.Proof `json:"revision"`
	Revision       int64          `json:"restoredRevision"`  // first revision of the new cluster
	Compacted      int64          `json:"compactedRevision"` // watches that continue below this revision end with the error "compacted"
	Old            []Voter        `json:"oldVoters"`         // voting members of the old cluster
	Destroyed      []string       `json:"assertedDestroyed"` // old voters that will never run again, as the user asserts

	Downgrade   string `json:"downgrade,omitempty"`   // version of Kubernetes to which the manifests return with the data
	ManifestsOf string `json:"manifestsOf,omitempty"` // ID of an earlier restore: the manifests that it has replaced return with the data
	RollbackOf  string `json:"rollbackOf,omitempty"`  // ID of an earlier restore: the snapshot is the data that it has replaced

	DataDirOmitted bool `json:"dataDirOmitted,omitempty"` // the kubeadm-config of the old cluster has no data directory, because another program writes it

	ClusterAPI *nodesetup.ManagedCluster `json:"clusterAPI,omitempty"` // if the Nodes show that Cluster API manages the machines

	// OldClusters is only set if the nodes have the data of several clusters. No node then rolls back alone, and a restore of the old
	// data returns to the first of them.
	OldClusters []topology.OldCluster `json:"oldClusters,omitempty"`

	// StartedEmpty is true if the highest known revision is that of an etcd which has started empty. It says nothing about the loss.
	StartedEmpty bool `json:"startedEmpty,omitempty"`

	// AdoptsPath is true if a restore by hand has left the same data path on all nodes. kubeadm-config then gets that path.
	AdoptsPath bool `json:"adoptsPath,omitempty"`
}

// Replaces reports whether the restore also exchanges manifests.
func (d *Decision) Replaces() bool { return d.Downgrade != "" || d.ManifestsOf != "" }

// Snapshot is the snapshot that is restored.
type Snapshot struct {
	Path          string    `json:"path"`
	Size          int64     `json:"size"`                     // of the database, in bytes
	SHA256        string    `json:"sha256"`                   // of the database, in hexadecimal
	Taken         time.Time `json:"fileTime"`                 // when it was taken, according to its content or its archive; or else the time of the file
	Undated       bool      `json:"undated,omitempty"`        // fileTime is only the time of the file, so the data can be older
	Members       []string  `json:"members,omitempty"`        // IDs of the members of its cluster
	DataDir       string    `json:"dataDir,omitempty"`        // etcd's data directory in its kubeadm-config, from which an upgrade generates the manifest
	Kubernetes    string    `json:"kubernetes,omitempty"`     // version of Kubernetes in its kubeadm-config
	Etcd          string    `json:"etcd,omitempty"`           // minor version of the etcd that has written it
	Later         int64     `json:"laterRevisions,omitempty"` // if its revision was raised above the known ones: how many of them follow its last change
	Ahead         bool      `json:"ahead,omitempty"`          // its last change is newer than all old data, so that data is incomplete
	SkipHashCheck bool      `json:"skipHashCheck"`            // it has no hash at its end, because it is a copy of a database file
	Partial       bool      `json:"partial,omitempty"`        // it is the result of a partial salvage
	Corrupt       bool      `json:"corrupt,omitempty"`        // it has the alarm CORRUPT, which the user has accepted

	DataDirOmitted bool `json:"dataDirOmitted,omitempty"` // dataDir is only kubeadm's default, because another program has written its kubeadm-config
}

// Voter is a voting member of the old cluster.
type Voter struct {
	ID   string `json:"id"` // in hexadecimal
	Name string `json:"name"`
}

// Input returns a new input for the snapshot of the plan.
func (p *Plan) Input() *snapshot.Input {
	s := p.Decision.Snapshot
	return &snapshot.Input{Path: s.Path, SkipHashCheck: s.SkipHashCheck, AllowCorrupt: s.Corrupt}
}

// Encode returns the plan as JSON, for a file.
func (p *Plan) Encode() ([]byte, error) { return notation.EncodeDocument(p) }

// Decode parses a plan. It returns an error for unknown fields, because a later version may rely on them.
func Decode(text []byte) (*Plan, error) {
	var p Plan
	if err := notation.DecodeDocument(text, APIVersion, Kind, &p); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPlan, err)
	}
	if !notation.IsRunID(p.Decision.ID) { // the ID becomes part of paths
		return nil, fmt.Errorf("%w: %q is not a run ID", ErrPlan, p.Decision.ID)
	}

	m := p.Node.Mode
	knownMode := m == noderun.ModeManifest || m == noderun.ModeSwap
	needsMode := !p.Node.Empty() && p.Node.Runs(controlplane.Etcd)
	if !knownMode && (m != "" || needsMode) {
		return nil, fmt.Errorf("%w: there is no mode %q", ErrPlan, m)
	}

	c, err := p.Decision.Cluster()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPlan, err)
	}
	if id := notation.IDField(c.ID); id != p.Decision.ClusterID {
		return nil, fmt.Errorf("%w: its members and token result in cluster %s instead of %s", ErrPlan, id, p.Decision.ClusterID)
	}

	return &p, nil
}

// planStart matches the start of a plan in JSON or YAML, after any empty lines, comments and document markers.
var planStart = regexp.MustCompile(`^(\s|#.*\n|---\s)*(\{|apiVersion:|kind:)`)

// IsPlan reports whether a file that begins with head is a plan, and not a snapshot. It accepts UTF-8 and UTF-16.
func IsPlan(head []byte) bool { return planStart.Match(bounded.DecodeText(head)) }

// Cluster returns the membership of the new cluster.
func (d *Decision) Cluster() (*membership.Cluster, error) {
	return membership.New(d.InitialCluster, d.Token, nil)
}

// LeftOut returns the names of the voters of the old cluster that are not in the new one.
func (d *Decision) LeftOut() (names []string) {
	cluster, err := d.Cluster()
	if err != nil {
		return nil
	}
	for _, v := range d.Old {
		if _, in := cluster.Member(v.Name); !in && v.Name != "" {
			names = append(names, v.Name)
		}
	}
	return names
}

// Gone returns the names and IDs of the old members that will never run again, as the user asserts. It
// includes the IDs because the database of a node may not contain the names.
func (d *Decision) Gone() []string {
	gone := slices.Clone(d.Destroyed)
	for _, v := range d.Old {
		if slices.Contains(d.Destroyed, v.Name) {
			gone = append(gone, v.ID)
		}
	}
	return gone
}

// Digest returns a hash of the decision. Nodes with the same digest restore the same data. The path of the
// snapshot can differ between them, so it is not included.
func (d *Decision) Digest() (string, error) {
	same := *d
	same.Snapshot.Path = ""
	same.Snapshot.Taken = time.Time{}
	same.Snapshot.Undated = false
	text, err := json.Marshal(same)
	if err != nil {
		return "", err
	}
	return noderun.Digest(text), nil
}

// Adopt completes a plan for the node with these facts: it keeps the decision and creates this node's part.
// It returns ErrChanged with the differences if the plan already has a part for this member that no longer
// matches the node. It also returns an error if the node has reached a revision that is not below the
// plan's. After an error, only the decision in the plan is valid. Only a downgrade reads the snapshot in.
func (p *Plan) Adopt(ctx context.Context, facts *node.Facts, in *snapshot.Input) error {
	was := p.Node
	p.Node = noderun.Part{}
	part, err := p.Decision.newPart(ctx, facts, was.Mode)
	if err != nil {
		return err
	}

	if part.Runs(controlplane.Etcd) {
		if err := p.Decision.includes(part.Member, facts.Etcd.PeerURLs); err != nil {
			return err
		}
	}

	if was.Member == part.Member {
		if changed := was.Differences(&part); len(changed) > 0 {
			return hint.New(fmt.Errorf("%w: %s", noderun.ErrChanged, strings.Join(changed, "; ")), "make a new plan")
		}
		part.Why = was.Why
	}
	p.Node = part

	for _, e := range Seen(facts) {
		if err := e.ClearedBy(p.Decision.Revision); err != nil {
			return hint.New(err, "make a new plan")
		}
	}

	if was.Member != part.Member {
		was.Replacements = nil
	}
	return p.planReplacements(ctx, facts, in, was.Replacements)
}

// includes checks that the new cluster contains a member with this name and these peer URLs.
func (d *Decision) includes(name string, urls []string) error {
	cluster, err := d.Cluster()
	if err != nil {
		return err
	}
	if _, ok := cluster.Member(name); !ok {
		return fmt.Errorf("%w: this node is member %q, but the plan is for %s", ErrPlan, name, d.InitialCluster)
	}
	if err := cluster.CheckAdvertised(name, urls); err != nil {
		return fmt.Errorf("%w: %w", ErrPlan, err)
	}
	return nil
}
