package setrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodevolume"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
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
	if err := unknownCommand(ctx, f); err != nil {
		return nil, err
	}

	plane, err := f.Survey(ctx, fleet.SurveyRequest{})
	if err != nil {
		return nil, err
	}
	target := plane.Node(r.Pod)
	if target.Report == nil {
		return nil, fmt.Errorf("%w: %s: %s", safety.ErrNode, r.Pod, target.Error)
	}

	id := notation.RandomRunID(time.Now())
	p := &Rejoin{
		APIVersion: clusterrestore.APIVersion, Kind: KindRejoin, ID: id, StatefulSet: f.Set.Facts(), Pod: r.Pod, ClusterID: cmp.Or(r.ClusterID, plane.ClusterID),
		DataDir: target.Report.Data.Path, OldDataDir: path.Join(volume.Runs, id, "old"),
	}
	others := p.others(plane)
	for _, n := range others {
		p.Endpoints = append(p.Endpoints, n.Report.Health.Endpoint)
	}

	var denied error
	report := safety.Rejoin{Name: r.Pod, Old: safety.Silent} // no other member serves
	if len(others) > 0 {
		report.Old = safety.NoVote
		if denied = send(ctx, w, p.request(nodeapi.MayJoin, fleet.Timeout)); denied == nil {
			if report, err = p.report(ctx, f, others[0].Report); err != nil {
				return nil, err
			}
		}
	}

	report.Version = cmp.Or(f.Set.Version(), target.Report.Etcd.Version)
	report.Certificate = badCertificate(target.Report)
	for _, note := range report.Doubts() {
		f.Say("warning: %s", note)
	}

	checks := slices.Concat(f.Set.Checks(false), volumeChecks(f.Set, volume), []preflight.Check{
		statefulset.Check("NoRunInProgress", true, unfinished(f, false)),
		statefulset.Check("EtcdFlags", true, plane.CheckNotForced()),
		statefulset.Check("Credentials", true, denied),
		statefulset.Check("NewerData", false, p.newerData(f, target, others)),
	})
	for _, rule := range append(report.MayRemove(), report.CanJoin()...) {
		checks = append(checks, statefulset.Check(rule.Name, rule.Vital, rule.Err))
	}

	_, err = preflight.Evaluate(ctx, checks, r.Ignore)
	return p, err
}

// report returns the facts for the rules, with the advice for a pod. The advice runs etcdctl in the pod of other.
func (p *Rejoin) report(ctx context.Context, f *fleet.Fleet, other *topology.Report) (r safety.Rejoin, err error) {
	err = retryIfDisconnected(ctx, func(ctx context.Context) (err error) {
		r, err = nodeapi.On(f.Set.Member(p.Pod)).ReportRejoin(ctx, p.request(nodeapi.Report, 2*nodeapi.Timeout))
		return err
	})
	r.Settings = flagPlace
	r.MakeRoom = makeRoom(f)
	r.Etcdctl = func(args string) string { return f.Set.Etcdctl(other, args).For(f) }
	return r, err
}

func (p *Rejoin) request(action nodeapi.VolumeAction, limit time.Duration) nodeapi.VolumeRequest {
	return nodeapi.VolumeRequest{Action: action, Run: p.ID, Timeout: limit, Cluster: nodevolume.Cluster{ID: p.ClusterID, Endpoints: p.Endpoints}}
}

// others returns the other voters that serve the cluster of the plan.
func (p *Rejoin) others(plane *topology.ControlPlane) []topology.Node {
	return slices.DeleteFunc(slices.Clone(plane.Nodes), func(n topology.Node) bool {
		if n.Host == p.Pod || n.Report == nil {
			return true
		}
		servesAsVoter := n.Report.Health.Serves && !n.Report.Health.Learner
		return !servesAsVoter || n.Report.Data.ClusterID != p.ClusterID
	})
}

// newerData returns an error if the pod has writes that the cluster lacks. Pods without data may have formed an empty
// cluster with the ID of the old one.
func (p *Rejoin) newerData(f *fleet.Fleet, target *topology.Node, others []topology.Node) error {
	if len(others) == 0 {
		return nil
	}

	var served int64
	for _, n := range others {
		served = max(served, n.Report.Revision())
	}

	own := target.Report
	servesThisCluster := own.Health.Serves && own.Data.ClusterID == p.ClusterID
	if servesThisCluster || own.Data.Revision <= served {
		return nil
	}
	return hint.New(fmt.Errorf("%s has revision %d, but the cluster only has %d: the other members may have lost their data", p.Pod, own.Data.Revision, served),
		"save its data, and restore that if it is the right one: %s", hint.Plugin("save").Flag("node", p.Pod).Flag("tail", "include").For(f))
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
		return nil, fmt.Errorf("%w: %q is not a pod of %s", clusterrestore.ErrPlan, p.Pod, d.Set)
	}

	do := func(action nodeapi.VolumeAction, limit time.Duration) func(context.Context) error {
		return func(ctx context.Context) error { return send(ctx, w, p.request(action, limit)) }
	}
	commit := d.commit(func(ctx context.Context) error { // the confirmation may have taken long
		r, err := p.report(ctx, d.Fleet, &topology.Report{Hostname: "POD"})
		if err != nil {
			return err
		}
		vital := slices.DeleteFunc(r.MayRemove(), func(rule safety.Result) bool { return !rule.Vital })
		return safety.FirstError(vital)
	})

	// The work pod takes the data between the end of the old pod and the start of the next one.
	replacePod := func(ctx context.Context) error {
		aside := make(chan error, 1)
		go func() { aside <- do(nodeapi.SetAside, d.Set.StopTime())(ctx) }()
		for {
			if err := d.Set.Replace(ctx, p.Pod); err != nil {
				return errors.Join(err, <-aside)
			}
			select {
			case err := <-aside:
				return err
			case <-time.After(asideTime): // the next pod may have taken the data while the link was down
			}
		}
	}

	startEtcd := func(ctx context.Context) error { return d.startEtcd(ctx, w) }
	serves := func(ctx context.Context) error { return d.awaitServing(ctx, p.ClusterID, p.Pod) }
	return []workflow.Phase{
		{Name: "stop", Steps: []workflow.Step{commit, {Name: "pod", Do: inOrder(w.CreateClaims, replacePod)}}},
		{Name: "start", Steps: []workflow.Step{{Name: "member", Do: inOrder(do(nodeapi.AddLearner, d.Serve), startEtcd, do(nodeapi.Promote, d.Sync))}}},
		{Name: "verify", Steps: []workflow.Step{{Name: "ready", Do: serves}}},
	}, nil
}

// asideTime is how long a work pod may take to set the data aside after the end of the old pod.
const asideTime = 15 * time.Second

// etcdStartTimeout is how long a pod may take to start etcd with its new data.
const etcdStartTimeout = 45 * time.Second

// startEtcd gets the member's pod to start etcd with the new data. Until now, a file in place of the data has made etcd
// exit. So the pod may be crash-looping, or its entrypoint script may wait forever for the etcd that has exited.
func (d *driver) startEtcd(ctx context.Context, w *statefulset.WorkPod) error {
	if err := d.Set.Wake(ctx, w.Name()); err != nil { // replaces the pod if it is crash-looping
		return err
	}
	if d.Set.Dismantles() { // a running pod must stay, because its preStop hook would remove the new member
		return nil
	}

	for begun := time.Now(); time.Since(begun) < etcdStartTimeout; time.Sleep(time.Second) {
		report := fleet.Ask(ctx, w, fleet.Timeout).Report
		knownStopped := report != nil && !report.Data.InUse
		if !knownStopped {
			return ctx.Err() // nil unless the run was interrupted
		}
	}
	return d.Set.Replace(ctx, w.Name()) // the script hangs
}
