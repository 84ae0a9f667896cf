package stateful

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/internal/base/runid"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/nodevolume"
	"github.com/etcd-restore/etcd-restore/pkg/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/statefulset"
)

// Rejoin is the plan with which one pod gets the data of the other members.
type Rejoin struct {
	APIVersion  string            `json:"apiVersion"`
	Kind        string            `json:"kind"`
	ID          string            `json:"id"`
	StatefulSet statefulset.Facts `json:"statefulSet"`
	Pod         string            `json:"pod"`
	ClusterID   string            `json:"clusterID"` // hexadecimal
	Endpoints   []string          `json:"endpoints"` // of the other members that serve
	DataDir     string            `json:"dataDir"`
	OldDataDir  string            `json:"oldDataDir"` // to which the present data moves
}

// RejoinRequest contains the choices of the user for a rejoin.
type RejoinRequest struct {
	Pod       string
	ClusterID string   // of the cluster to join; if it is "", the diagnosis chooses
	Ignore    []string // preflight checks whose errors are ignored
}

// NewRejoin makes the plan for a rejoin. It changes nothing.
func NewRejoin(ctx context.Context, f *fleet.Fleet, r RejoinRequest) (*Rejoin, error) {
	w := f.Set.Member(r.Pod)
	if w == nil {
		err := reason.With(fmt.Errorf("%w: %q is not a pod of %s", topology.ErrChoice, r.Pod, f.Set), reason.NoSuchNode)
		return nil, hint.New(err, "name one of these: %s", strings.Join(f.Set.Names(), ", "))
	}
	volume, err := nodeapi.On(w).Volume(ctx, "")
	if err != nil {
		return nil, err
	}
	plane, err := f.Survey(ctx, fleet.SurveyRequest{})
	if err != nil {
		return nil, err
	}
	target := plane.Node(r.Pod)
	if target.Report == nil {
		return nil, fmt.Errorf("%w: %s: %s", noderejoin.ErrNode, r.Pod, target.Error)
	}
	id := runid.Random(time.Now())
	p := &Rejoin{
		APIVersion: recovery.APIVersion, Kind: KindRejoin, ID: id, StatefulSet: f.Set.Facts(), Pod: r.Pod, ClusterID: cmp.Or(r.ClusterID, plane.ClusterID),
		DataDir: target.Report.Data.Path, OldDataDir: path.Join(volume.Runs, id, "old"),
	}
	others := p.others(plane)
	for _, n := range others {
		p.Endpoints = append(p.Endpoints, n.Report.Health.Endpoint)
	}
	var denied, misnamed error
	if len(others) > 0 {
		if denied = p.ask(ctx, w, nodeapi.MayJoin); denied == nil {
			misnamed = p.ask(ctx, w, nodeapi.CheckListed)
		}
	}
	_, err = preflight.Evaluate(ctx, slices.Concat(f.Set.Checks(false), volumeChecks(f.Set, volume), []preflight.Check{
		statefulset.Check("NoRunInProgress", true, unfinished(f, false)),
		statefulset.Check("Quorum", true, p.lacksQuorum(f, others)),
		statefulset.Check("Credentials", true, denied),
		statefulset.Check("Members", true, misnamed),
		statefulset.Check("NewerData", false, p.newerData(f, target, others)),
	}), r.Ignore)
	return p, err
}

// ask lets the work pod check something with the cluster of the plan.
func (p *Rejoin) ask(ctx context.Context, w *statefulset.WorkPod, check nodeapi.VolumeAction) error {
	return send(ctx, w, nodeapi.VolumeRequest{Action: check, Run: p.ID, Timeout: fleet.Timeout, Cluster: p.cluster()})
}

func (p *Rejoin) cluster() nodevolume.Cluster {
	return nodevolume.Cluster{ID: p.ClusterID, Endpoints: p.Endpoints}
}

// others returns the other voters that serve the cluster of the plan.
func (p *Rejoin) others(plane *topology.ControlPlane) []topology.Node {
	return slices.DeleteFunc(slices.Clone(plane.Nodes), func(n topology.Node) bool {
		return n.Host == p.Pod || n.Report == nil || !n.Report.Health.Serves || n.Report.Health.Learner || n.Report.Data.ClusterID != p.ClusterID
	})
}

// lacksQuorum returns an error unless the other members keep their quorum without the pod.
func (p *Rejoin) lacksQuorum(f *fleet.Fleet, others []topology.Node) error {
	voters := 0
	if len(others) > 0 {
		voters = len(slices.DeleteFunc(slices.Clone(others[0].Report.Data.Members), func(m topology.Member) bool { return m.Learner }))
	}
	if len(others) > voters/2 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %d other members are known to serve, which is no quorum without %s", noderejoin.ErrCluster, len(others), p.Pod),
		"see the next steps: %s", f.Command("status"))
}

// newerData returns an error if the pod has writes that the cluster lacks. Pods without data may have formed an empty
// cluster with the ID of the old one.
func (p *Rejoin) newerData(f *fleet.Fleet, target *topology.Node, others []topology.Node) error {
	served := int64(0)
	for _, n := range others {
		served = max(served, n.Report.Revision())
	}
	own := target.Report
	if len(others) == 0 || own.Health.Serves && own.Data.ClusterID == p.ClusterID || own.Data.Revision <= served {
		return nil
	}
	return hint.New(fmt.Errorf("%s has revision %d, but the cluster only has %d: the other members may have lost their data", p.Pod, own.Data.Revision, served),
		"save its data, and restore that if it is the right one: %s", f.Command("save --node "+p.Pod+" --tail include"))
}

// Run lets the pod rejoin. It returns a result with an error if the run has begun.
func (p *Rejoin) Run(ctx context.Context, f *fleet.Fleet, o Options) (*Result, error) {
	d := &driver{Fleet: f, Options: o, record: f.Set.Record}
	phases, err := d.rejoinPhases(p)
	if err != nil {
		return nil, err
	}
	return d.begin(ctx, p.ID, p, phases)
}

// rejoinPhases returns the steps of a rejoin. It begins with the commit point, because the pod's own hook or script may
// remove the old member as soon as the pod stops.
func (d *driver) rejoinPhases(p *Rejoin) ([]workflow.Phase, error) {
	w := d.Set.Member(p.Pod)
	if w == nil {
		return nil, fmt.Errorf("%w: %q is not a pod of %s", recovery.ErrPlan, p.Pod, d.Set)
	}
	do := func(action nodeapi.VolumeAction, limit time.Duration) func(context.Context) error {
		r := nodeapi.VolumeRequest{Action: action, Timeout: limit, Cluster: p.cluster()}
		return func(ctx context.Context) error { return d.change(ctx, w, r) }
	}
	stillQuorate := func(ctx context.Context) error { // the confirmation may have taken long
		plane, err := d.Survey(ctx, fleet.SurveyRequest{})
		if err != nil {
			return err
		}
		return p.lacksQuorum(d.Fleet, p.others(plane))
	}
	// The work pod takes the data between the end of the old pod and the start of the next one.
	replacePod := func(ctx context.Context) error {
		aside := make(chan error, 1)
		go func() { aside <- do(nodeapi.SetAside, d.Set.StopTime())(ctx) }()
		return errors.Join(d.Set.Replace(ctx, p.Pod), <-aside)
	}
	wake := func(ctx context.Context) error { return d.Set.Wake(ctx, p.Pod) }
	serves := func(ctx context.Context) error { return d.awaitServing(ctx, p.ClusterID, p.Pod) }
	commit := d.commit(inOrder(stillQuorate, do(nodeapi.CheckListed, fleet.Timeout)))
	return []workflow.Phase{
		{Name: "stop", Steps: []workflow.Step{commit, {Name: "pod", Do: inOrder(w.CreateClaims, replacePod)}}},
		{Name: "start", Steps: []workflow.Step{{Name: "member", Do: inOrder(do(nodeapi.AddLearner, d.Serve), wake, do(nodeapi.Promote, d.Sync))}}},
		{Name: "verify", Steps: []workflow.Step{{Name: "ready", Do: serves}}},
	}, nil
}
