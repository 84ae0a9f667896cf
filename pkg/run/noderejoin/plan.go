package noderejoin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/collect"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// APIVersion and Kind identify the file of a plan.
const (
	APIVersion = "etcd-restore/v1"
	Kind       = "RejoinPlan"
)

// Plan describes everything that a rejoin will do, except for facts about the cluster that may change: its
// current members, and the ID of the new member.
type Plan struct {
	APIVersion string    `json:"apiVersion"`
	Kind       string    `json:"kind"`
	Created    time.Time `json:"created"`
	ID         string    `json:"id"`        // end of the names of all files and directories that the rejoin creates
	ClusterID  string    `json:"clusterID"` // cluster to join, in hexadecimal
	Endpoints  []string  `json:"endpoints"` // client URLs of its members
	PeerURLs   []string  `json:"peerURLs"`  // this node's peer URLs
	// Node is the part for this node. In mode manifest, etcd gets the new directory. In mode swap, the old
	// data moves to the new directory, and etcd starts in an empty one at the old path.
	Node  noderun.Part `json:"node"`
	Aside string       `json:"aside,omitempty"` // mode manifest: where existing data in the new directory is moved first
	Notes []string     `json:"notes"`

	StartKubelet bool `json:"startKubelet,omitempty"` // the kubelet is stopped, and starts when the old etcd is disabled
}

// Encode returns the plan as JSON.
func (p *Plan) Encode() ([]byte, error) { return notation.EncodeDocument(p) }

// IsPlan reports whether the plan of a run is the plan of a rejoin.
func IsPlan(text []byte) bool { return notation.KindOfDocument(text) == Kind }

// Decode parses a plan. It returns an error for unknown fields.
func Decode(text []byte) (*Plan, error) {
	var p Plan
	if err := notation.DecodeDocument(text, APIVersion, Kind, &p); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPlan, err)
	}

	m := p.Node.Mode
	switch {
	case !notation.IsRunID(p.ID): // the ID becomes part of paths
		return nil, fmt.Errorf("%w: %q is not an ID", ErrPlan, p.ID)
	case m != noderun.ModeManifest && m != noderun.ModeSwap:
		return nil, fmt.Errorf("%w: there is no mode %q", ErrPlan, m)
	case len(p.Endpoints) == 0 || len(p.PeerURLs) == 0 || p.ClusterID == "" || p.Node.Member == "":
		return nil, fmt.Errorf("%w: its member, its peer URLs or the cluster to join are missing", ErrPlan)
	}
	return &p, nil
}

// OldDataDir returns the directory of this node that contains etcd's old data after the rejoin, if there is any.
func (p *Plan) OldDataDir() string {
	dir, _ := noderun.OldDirs(&p.Node, p.ID)
	return dir
}

// Request contains the user's choices for a rejoin.
type Request struct {
	Endpoints []string     // client URLs of running members
	ClusterID string       // default: the cluster to which the endpoints belong
	DataDir   string       // etcd's directory on the other nodes, from kubeadm's configuration; "" if it is not known
	Mode      noderun.Mode // default: the mode that fits DataDir
	ID        string       // default: a new ID
	Now       time.Time

	StartKubelet bool // accept a stopped kubelet, which the run starts when the old etcd is disabled
}

// Make returns a plan. It checks that the node can rejoin and that the cluster answers, and changes
// nothing.
func Make(ctx context.Context, facts *node.Facts, host kubeadm.Node, request Request) (*Plan, error) {
	stopped, _ := preflight.StoppedKubelet(ctx, facts)
	startsKubelet := request.StartKubelet && stopped
	if err := checkNode(facts, startsKubelet); err != nil {
		return nil, err
	}

	p := &Plan{
		APIVersion: APIVersion, Kind: Kind, Created: request.Now.UTC().Truncate(time.Second), Notes: []string{},
		ID:        cmp.Or(request.ID, notation.RandomRunID(request.Now)),
		ClusterID: request.ClusterID, PeerURLs: facts.Etcd.PeerURLs, StartKubelet: startsKubelet,
	}

	// Ignore the node's own etcd, because it will be stopped, and may be in another cluster.
	for _, e := range request.Endpoints {
		if !slices.Contains(facts.Etcd.ClientURLs, e) && !slices.Contains(p.Endpoints, e) {
			p.Endpoints = append(p.Endpoints, e)
		}
	}

	if err := p.findCluster(ctx, facts, host, misplaced(facts, request.DataDir)); err != nil {
		return nil, err
	}

	err := p.place(ctx, facts, request)
	if err == nil {
		p.Node.FindForeign(facts, p.ID)
		p.Node.NoteKubelet(ctx, facts)
		p.leaveControllers(facts)
	}

	if live := facts.Live.Status; live.Corrupt() || notation.IDField(live.ClusterID) == p.ClusterID { // a rollback must not wait for a member that may have been removed from the cluster
		p.Node.Served = noderun.Served{}
	}
	return p, err
}

// leaveControllers takes the running controllers out of the plan, so that the run does not restart them. It keeps them if they
// may have cached other data than the cluster's, or if a rollback would stop their kubelet. A controller that crashes stays in
// the plan, because a new pod has no back-off.
func (p *Plan) leaveControllers(facts *node.Facts) {
	hasLeader := facts.Live.Err == nil && facts.Live.Status.Leader != 0
	cluster := facts.Data.Source.ClusterID
	otherCluster := cluster != 0 && notation.IDField(cluster) != p.ClusterID
	if hasLeader || otherCluster || p.Node.Stopped.Kubelet {
		return
	}

	p.Node.Manifests = slices.DeleteFunc(p.Node.Manifests, func(m noderun.Manifest) bool {
		return slices.Contains(nodesetup.Controllers(), m.Component) && facts.IsRunning(m.Component)
	})
}

// checkNode returns ErrNode if the state of the node prevents the rejoin. startsKubelet is true if the run will start the kubelet.
func checkNode(facts *node.Facts, startsKubelet bool) error {
	for _, r := range facts.Runs.Runs {
		if err := r.Unfinished(); err != nil {
			return fmt.Errorf("%w: %w", safety.ErrNode, err)
		}
	}

	report := collect.NewReport(facts, nil)
	all := slices.DeleteFunc(report.Obstacles(nil), func(o topology.Obstacle) bool { return startsKubelet && o.Check == "Kubelet" })
	if len(all) > 0 {
		o := all[0]
		next := hint.Advise("see what to do: %s", hint.OnNode("status"))
		switch {
		case o.Name == topology.NoManifest && !facts.Role().APIServer: // kubeadm only joins nodes of Kubernetes
			next = hint.Advise("restore the manifest or the unit of etcd first: %s", hint.OnNode("status"))
		case o.Name == topology.NoManifest:
			next = hint.Advise("restore the manifest of etcd first; or let kubeadm do everything: kubeadm join phase etcd-join --control-plane, " +
				"which may fail after two minutes with \"can only promote a learner\" before Kubernetes 1.36, although etcd is a member then; before 1.33, use kubeadm join phase control-plane-join etcd --control-plane")
		case topology.FirstCommand(o.Steps) != "":
			next = hint.Advise("%s", topology.FirstCommand(o.Steps))
		}
		return hint.New(fmt.Errorf("%w: %s", safety.ErrNode, strings.TrimSuffix(o.Message, ".")), "%s", next)
	}

	if facts.Etcd.FlagsErr != nil {
		return hint.New(fmt.Errorf("%w: %w", safety.ErrNode, facts.Etcd.FlagsErr), "fix the manifest of etcd")
	}
	return nil
}

// misplaced reports whether an upgrade of kubeadm would start etcd with another directory than its current
// one.
func misplaced(facts *node.Facts, noted string) bool {
	return facts.Etcd.StorageErr == nil && datadir.Strays(noted, facts.Etcd.Storage.Data.HostPath()) && facts.Etcd.Pinned(noted) == ""
}

// findCluster reads the cluster ID from a member. It also checks that this node is not already a running
// member of that cluster, unless its data is corrupt or has to move.
func (p *Plan) findCluster(ctx context.Context, facts *node.Facts, host kubeadm.Node, moves bool) error {
	return p.ask(ctx, facts, host, func(ctx context.Context, v noderun.ClusterView) error {
		s := v.Via
		p.ClusterID = notation.IDField(s.ClusterID)
		if lost, _, err := facts.Manifests.Emptied(ctx, v.Client, s.Endpoint); err == nil && lost && facts.Data.Source.ConsistentIndex > 0 {
			return hint.New(fmt.Errorf("%w: the data of the cluster is missing on %s, but this node still has data, up to revision %d", safety.ErrCluster, s.Endpoint, facts.Data.Source.Highest()),
				"restore the data first: %s", hint.Plugin("status"))
		}

		old := v.OldMember(ctx, facts, moves)
		r := report(ctx, v, facts, host, facts.Data.Dir.Path)
		r.Old = old
		if old == safety.Silent {
			p.Notes = append(p.Notes, "this node's etcd is running, but has not answered with a leader: its data may be intact")
		}
		if live := facts.Live.Status; facts.Live.Err == nil && live.Leader != 0 && (live.ClusterID != s.ClusterID || len(facts.Data.Source.Members) == 1) {
			p.Notes = append(p.Notes, fmt.Sprintf("this node's etcd is serving another cluster, %x, at revision %d: its writes are not in the cluster it joins", live.ClusterID, live.Revision))
		}

		return safety.FirstError(r.MayRemove())
	})
}

// place chooses the directory for the new data. kubeadm's configuration contains one directory for all
// nodes, and an upgrade uses it in the manifest. So the best choice is the directory of the other nodes. If
// it exists on this node, etcd's files in it are moved aside.
func (p *Plan) place(ctx context.Context, facts *node.Facts, request Request) (err error) {
	if facts.Etcd.StorageErr != nil {
		return facts.Etcd.StorageErr
	}

	current := facts.Etcd.Storage.Data.HostPath()
	fixed := !facts.Etcd.Runner().HasManifest() || facts.Etcd.Pinned(request.DataDir) != ""
	reliedOn := noderun.PathSign(facts) != "" && !misplaced(facts, request.DataDir)
	stays := request.DataDir == current || fixed || reliedOn
	swapsByDefault := request.Mode == "" && stays

	if request.Mode == noderun.ModeSwap || swapsByDefault {
		p.Node, err = noderun.NewPart(ctx, facts, noderun.ModeSwap, p.ID, noderun.Configured{})
		installed := facts.Setup.OrDefault().Installer != nil // only the user can accept a path that the installer does not know
		fallsBack := swapsByDefault && !installed && errors.Is(err, noderun.ErrSwap)
		if !fallsBack {
			// In this mode, the old data is moved to these directories.
			p.Node.NewData = replaced(p.Node.NewData, p.ID)
			p.Node.NewWAL = replaced(p.Node.NewWAL, p.ID)
			return err
		}
	} else if misplaced(facts, request.DataDir) {
		done, err := p.follow(ctx, facts, request.DataDir)
		if err != nil {
			return err
		}
		if done {
			return nil
		}
	} else if suffix := restoredSuffix(request.DataDir); suffix != "" && notation.IsRunID(suffix) {
		p.Node, err = noderun.NewPart(ctx, facts, noderun.ModeManifest, suffix, noderun.Configured{})
		if err == nil && p.Node.NewData == request.DataDir && !p.hasNewDirectory() {
			return nil
		}
	}

	if p.Node, err = noderun.NewPart(ctx, facts, noderun.ModeManifest, p.ID, noderun.Configured{}); err != nil {
		return err
	}
	if request.DataDir != "" {
		p.Notes = append(p.Notes, fmt.Sprintf("etcd's directory on the other nodes is %s, which cannot be used here: before kubeadm upgrades this node, its manifest and kubeadm-config must agree", request.DataDir))
	}
	return nil
}

// hasNewDirectory reports whether the new data directory or the new log directory already exists.
func (p *Plan) hasNewDirectory() bool {
	if noderun.IsThere(p.Node.NewData) {
		return true
	}
	return p.Node.NewWAL != "" && noderun.IsThere(p.Node.NewWAL)
}

// follow uses the directory in kubeadm's configuration for the new data. Existing data there, such as from
// before a restore, is moved aside. follow returns false for a mount point, which cannot be renamed.
func (p *Plan) follow(ctx context.Context, facts *node.Facts, dir string) (bool, error) {
	mounted, err := datadir.MountPoint(dir)
	if err != nil {
		return false, err
	}
	if mounted {
		return false, nil
	}

	part, err := noderun.NewPart(ctx, facts, noderun.ModeManifest, p.ID, noderun.Configured{})
	if err != nil {
		return false, err
	}
	part.NewData = dir
	if part.Edits, err = facts.Etcd.File.Manifest.Edits(facts.Etcd.Storage, dir, ""); err != nil {
		return false, err
	}

	if noderun.IsThere(dir) {
		if p.Aside, _, err = datadir.Beside(dir, p.ID); err != nil {
			return false, err
		}
		p.Aside = replaced(p.Aside, p.ID)
	}

	p.Node = part
	return true, nil
}

// replaced returns the name of a directory for replaced data, given the name for restored data.
func replaced(dir, id string) string {
	return strings.Replace(dir, "restored-"+id, "replaced-"+id, 1)
}

// restoredSuffix returns the ID that a restore has appended to the name of a directory, or "".
func restoredSuffix(dir string) string {
	_, suffix, _ := strings.Cut(filepath.Base(dir), "restored-")
	return suffix
}
