package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
)

// ErrSilent is returned if a node does not answer in time.
var ErrSilent = errors.New("no answer")

// SurveyRequest configures a survey. All fields are optional.
type SurveyRequest struct {
	Choice    topology.Choice
	Timeout   time.Duration      // for the answer of a node; 0 is Timeout
	Snapshots []string           // paths of snapshots that the verdict considers
	Backup    *topology.Snapshot // see topology.Input
	Compare   bool               // compare the data of the members, if that does not delay their writes
	Hashes    []proof.Hash       // of an earlier comparison
	OnlyShown bool               // the caller decides nothing, so a lost link is not an error
}

// Survey asks all nodes and the API server concurrently. Missing answers are not an error, see
// topology.ControlPlane. The first survey uses the answers of Nodes.HeadStart, and each later one asks again.
func (f *Fleet) Survey(ctx context.Context, r SurveyRequest) (*topology.ControlPlane, error) {
	requests := f.HeadStart
	if requests == nil {
		requests = NewHeadStart(ctx, f, cmp.Or(r.Timeout, Timeout))
	}
	f.HeadStart = nil
	defer requests.Stop()
	return f.survey(ctx, requests, r)
}

// Preview surveys the current nodes, but keeps the answers of Nodes.HeadStart for the next survey.
func (f *Fleet) Preview(ctx context.Context) (*topology.ControlPlane, error) {
	if f.HeadStart == nil {
		return f.Survey(ctx, SurveyRequest{})
	}
	return f.survey(ctx, f.HeadStart, SurveyRequest{})
}

func (f *Fleet) survey(ctx context.Context, requests *HeadStart, r SurveyRequest) (*topology.ControlPlane, error) {
	in, err := f.collect(ctx, requests, r)
	if err != nil {
		return nil, err
	}

	if !r.OnlyShown {
		if err := f.checkStored(in); err != nil {
			return nil, err
		}
	}

	plane, err := topology.New(in, r.Choice)
	if err != nil {
		return plane, err
	}
	if f.tryEtcds(ctx, plane, cmp.Or(r.Timeout, Timeout)) {
		if plane, err = topology.New(in, r.Choice); err != nil {
			return plane, err
		}
	}
	if f.OnSurvey != nil {
		f.OnSurvey(plane)
	}
	if !r.Compare {
		return plane, nil
	}

	in.Committed = f.committed(ctx, plane, cmp.Or(r.Timeout, Timeout))
	members, revision := plane.Uncompared()
	if len(members) > 0 {
		in.Hashes = f.hashes(ctx, members, revision)
	} else if in.Committed == 0 {
		return plane, nil
	}
	return topology.New(in, r.Choice)
}

// tryEtcds lets each node whose API server has wrong URLs of etcd test the URLs of the members. It adds the results to the
// reports, and reports whether there are any.
func (f *Fleet) tryEtcds(ctx context.Context, plane *topology.ControlPlane, timeout time.Duration) bool {
	return slices.Contains(task.Map(plane.Nodes, func(n topology.Node) bool {
		urls := plane.Untried(plane.Node(n.Name))
		if len(urls) == 0 {
			return false
		}

		limited, cancel := task.WithTimeout(ctx, timeout)
		defer cancel()
		status, err := nodeapi.On(f.Named(n.Host)).StatusTrying(limited, urls)
		n.Report.APIServer.Tried = status.APIServer.Tried
		return err == nil // otherwise the advice is for the user
	}), true)
}

// checkStored returns an error if the nodes in StoredIn provably belong to another cluster than the user's API server.
// Clusters can share the name of their context and their CA. It only checks once, because a restore can change the proof.
func (f *Fleet) checkStored(in topology.Input) error {
	source := f.StoredIn
	f.StoredIn = ""
	if source == "" || in.Kubernetes == nil || in.Kubernetes.System == "" {
		return nil
	}

	var others []string
	for _, a := range in.Answers {
		if a.Report == nil || a.Report.System == "" {
			continue
		}
		if a.Report.System == in.Kubernetes.System {
			return nil
		}
		others = append(others, a.Host)
	}

	if len(others) == 0 {
		return nil
	}
	err := fmt.Errorf("%.0w%s names %s, but the API server %s belongs to another cluster", topology.ErrDisagree, source, notation.List(others), in.Kubernetes.Server)
	return hint.New(err, "correct %s, or name the nodes that you mean with --ssh or --local", source)
}

// CheckStored is the check of the first survey, for a command that changes the nodes without one.
func (f *Fleet) CheckStored(ctx context.Context) error {
	if f.StoredIn == "" {
		return nil
	}
	requests := NewHeadStart(ctx, f, Timeout)
	defer requests.Stop()
	in, err := f.collect(ctx, requests, SurveyRequest{OnlyShown: true}) // the caller reports nodes that do not answer
	if err != nil {
		return err
	}
	return f.checkStored(in)
}

// committed asks the leader again for its last committed entry, if a voter seems to be ahead of it. That voter may only have
// answered later. It returns 0 if none is ahead, or if the leader has changed.
func (f *Fleet) committed(ctx context.Context, plane *topology.ControlPlane, timeout time.Duration) uint64 {
	voters := slices.DeleteFunc(slices.Clone(plane.Nodes), func(n topology.Node) bool {
		return n.Report == nil || !n.Voter() || n.State == topology.Foreign
	})
	at := slices.IndexFunc(voters, func(n topology.Node) bool { return n.State == topology.Serving && n.Report.Health.IsLeader })
	if at < 0 {
		return 0
	}

	before := voters[at].Report.Health
	ahead := slices.ContainsFunc(voters, func(n topology.Node) bool { return n.Report.Data.ConsistentIndex > before.RaftIndex })
	deposed := slices.ContainsFunc(voters, func(n topology.Node) bool { return n.Report.Health.Term > before.Term })
	if before.RaftIndex == 0 || !ahead || deposed {
		return 0
	}

	now := Ask(ctx, f.Named(voters[at].Host), timeout).Report
	if now == nil || !now.Health.IsLeader || now.Health.Term != before.Term {
		return 0
	}
	return now.Health.RaftIndex
}

// collect returns the answers of the nodes and the API server.
func (f *Fleet) collect(ctx context.Context, requests *HeadStart, r SurveyRequest) (topology.Input, error) {
	in := topology.Input{Hashes: r.Hashes, Backup: r.Backup, Err: f.Why, ThroughKubernetes: f.ThroughKubernetes(), Hints: f.Hints()}
	snapshots := inBackground(func() []topology.Snapshot { return ReadSnapshots(ctx, r.Snapshots...) })
	archiver := inBackground(func() *statefulset.ArchiverState { return f.archiverOfSet(ctx) })
	in.Answers = requests.answers(f.All)
	in.Time = time.Now().UTC().Truncate(time.Second) // after the answers, because a restore counts the expiry of leases from it
	in.Hostname, _ = os.Hostname()                   // "" means that it is not known

	var errs []error
	for _, a := range in.Answers {
		errs = append(errs, a.Err)
	}
	if err := f.otherProtocol(errs); err != nil {
		return in, err
	}
	if err := linkLost(errs); err != nil && !r.OnlyShown {
		return in, err
	}

	state := archiver.wait()
	first := slices.IndexFunc(in.Answers, func(a topology.Answer) bool { return a.Report != nil })
	if state != nil && first >= 0 {
		report := in.Answers[first].Report
		report.Archiver = &state.Status
		report.Archive = state.URL
	}

	for _, n := range f.Failed {
		switch {
		case n.Pod:
			n.Err = fmt.Errorf("%w: %w", topology.ErrNoPod, n.Err)
		case errors.Is(n.Err, transport.ErrSilent):
			n.Err = fmt.Errorf("%w: %w", topology.ErrSilent, n.Err)
		}
		in.Answers = append(in.Answers, topology.Answer{Host: n.Name, Err: n.Err})
	}

	var useless <-chan time.Time // never ready unless the API server cannot answer
	if provesNoQuorum(in) {
		useless = time.After(time.Until(requests.begun.Add(refusalTime)))
	}
	select {
	case <-requests.kubernetes.done:
	case <-useless:
	}

	select {
	case <-requests.kubernetes.done:
		in.Kubernetes = requests.kubernetes.value.Kubernetes
		in.KubernetesErr = requests.kubernetes.value.err
		if nodes := f.withAPIServer(in.Answers); in.KubernetesErr != nil && len(nodes) > 0 && f.AskThrough != nil {
			in.Kubernetes, in.KubernetesErr = f.AskThrough(ctx, nodes, in.KubernetesErr) // perhaps only ssh passes a bastion
		}
	default:
		in.KubernetesErr = notAwaited{}
	}

	in.Snapshots = snapshots.wait()
	return in, ctx.Err()
}

// otherProtocol returns the error of the first node whose program speaks another protocol, or nil. Such a node may
// be healthy, so a diagnosis must not count it as unreachable.
func (f *Fleet) otherProtocol(answers []error) error {
	errs := slices.Clone(answers)
	for _, n := range f.Failed {
		errs = append(errs, n.Err)
	}
	for _, err := range errs {
		if errors.Is(err, transport.ErrProtocol) {
			return err
		}
	}
	return nil
}

// withAPIServer returns the nodes whose API server is ready, or may be. answers[i] is the answer of f.All[i].
func (f *Fleet) withAPIServer(answers []topology.Answer) (nodes []transport.Node) {
	for i, n := range f.All {
		if r := answers[i].Report; r != nil && !r.APIServer.Unready() && (r.APIServer.Ready != nil || r.APIServer.ReadyError != "") {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// archiverOfSet returns the state of a StatefulSet's archiver. It returns nil if there is none, or if that is not known.
func (f *Fleet) archiverOfSet(ctx context.Context) *statefulset.ArchiverState {
	if f.Set == nil {
		return nil
	}
	state, _ := f.Set.Archiver().State(ctx) // archive status reports the error
	return state
}

// refusalTime is how long a survey waits for the API server even without a quorum. Within that time, the address may
// refuse the connection, or the API server of another cluster may answer.
const refusalTime = 500 * time.Millisecond

// notAwaited is the error of an API server whose answer was not worth waiting for. Like a timeout, it does not mean that
// the API server is down.
type notAwaited struct{}

func (notAwaited) Error() string { return "no answer yet, and etcd has no quorum" }

func (notAwaited) Unwrap() error { return context.DeadlineExceeded }

// provesNoQuorum reports whether the nodes show that no etcd serves the cluster's data. Members that are slow, or were not
// reached, may serve.
func provesNoQuorum(in topology.Input) bool {
	plane, err := topology.New(in, topology.Choice{})
	if err != nil {
		return false
	}

	mayServe := 0
	for _, n := range plane.Nodes {
		beganEmpty := n.State == topology.Emptied && n.Report.Health.Began != nil
		if beganEmpty && plane.Verdict.Voters > 2 { // a shorter list of voters may only come from the first members' manifests
			continue
		}

		if n.Report != nil && n.Report.Health.Serves {
			return false
		}
		out := []topology.State{topology.NoLeader, topology.Stopped, topology.Damaged, topology.NoData}
		if n.Voter() && !slices.Contains(out, n.State) {
			mayServe++
		}
	}
	return plane.Verdict.Voters > 0 && mayServe < plane.Verdict.Quorum
}

// Ask asks one node for its state.
func Ask(ctx context.Context, n transport.Node, timeout time.Duration) topology.Answer {
	a := topology.Answer{Host: n.Name()}
	pod, inSet := n.(*statefulset.WorkPod)
	if inSet { // on a slow link, the copy of the program takes longer than the timeout
		a.Err = pod.Start(ctx)
		if a.Err != nil {
			return a
		}
	}

	limited, cancel := task.WithTimeout(ctx, timeout)
	defer cancel()
	status, err := nodeapi.On(n).Status(limited)
	switch {
	case err == nil:
		a.Report = &status.Report
		a.Runs = nodeapi.UnfinishedRuns(status.Runs.Unfinished)
		a.Report.RunsError = status.Runs.Error
		if inSet {
			pod.Complete(limited, &a)
		}
	case errors.Is(err, transport.ErrConnection):
		a.Err = hint.New(err, "%s", hint.TargetOf(ctx).Hint(err)) // a diagnosis only keeps the text of a hint
	case limited.Err() != nil && ctx.Err() == nil:
		a.Err = fmt.Errorf("%w within %s", ErrSilent, timeout)
	case errors.Is(err, nodeapi.ErrNoNode):
		a.Err = fmt.Errorf("%s: %w", n.Name(), topology.ErrBare)
		if login, has := n.(interface{ Address() string }); has {
			a.Address = login.Address()
		}
	default:
		a.Err = err
	}
	return a
}

// hashes returns the hashes of these members' data at a revision. It asks one after the other, because a member
// applies no writes while it computes its hash.
func (f *Fleet) hashes(ctx context.Context, members []*topology.Node, revision int64) (all []proof.Hash) {
	for _, m := range members {
		all = append(all, hashOf(ctx, f.Named(m.Host), m.Member.ID, revision)...)
	}
	return all
}

// ReadSnapshots calls ReadSnapshot for each path.
func ReadSnapshots(ctx context.Context, paths ...string) (all []topology.Snapshot) {
	for _, path := range paths {
		in := &snapshot.Input{Path: path}
		all = append(all, ReadSnapshot(ctx, in))
		in.Close()
	}
	return all
}

// ReadSnapshot reads the revision and the members of a snapshot. It does not check its hash. If the file is not
// a snapshot, the result has the time of the file.
func ReadSnapshot(ctx context.Context, in *snapshot.Input) topology.Snapshot {
	info, err := os.Stat(in.Path)
	if err != nil {
		return topology.Snapshot{Path: in.Path, Err: err}
	}

	s := topology.Snapshot{Path: in.Path, Modified: info.ModTime(), Time: info.ModTime().UTC().Truncate(time.Second), Undated: true}
	file, err := in.Open(ctx)
	if err != nil {
		s.Err = err
		return s
	}
	defer file.Close()

	s.Time, s.Undated = contents.TimeOf(file, info)
	source, err := evidence.Of(file)
	s.Err = err
	s.Revision = source.Changed()
	s.Index = source.ConsistentIndex
	s.Corrupt = soundness.State{Alarms: source.Alarms}.Corrupt()
	if source.Loss != nil {
		s.Partial = strings.Join(source.Loss.Details(), "; ")
	}
	if source.RaisedFrom > 0 {
		s.RaisedTo = source.Proven
	}

	for _, m := range source.Members {
		s.Members = append(s.Members, strconv.FormatUint(m.ID, 16))
		s.Listed = append(s.Listed, topology.Member{Name: m.Name, PeerURLs: m.PeerURLs, Learner: m.IsLearner})
	}
	return s
}

// Managed reports whether a distribution manages etcd, so that its own command restores snapshots.
func Managed(plane *topology.ControlPlane) bool { return errors.Is(plane.Check(), layout.ErrManaged) }
