package noderestore

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func names(voters []Voter) (names []string) {
	for _, v := range voters {
		names = append(names, v.Name)
	}
	return names
}

func TestMakeSingle(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	reached := w.facts.Data.Source.Highest()
	for name, tc := range map[string]struct {
		live, highest int64
		floor         bool
	}{
		"etcd is down":   {0, reached, false},
		"etcd is up":     {reached + 5000, reached + 5000, false},
		"etcd is behind": {1, reached, false},
	} {
		t.Run(name, func(t *testing.T) {
			w.facts.Live = node.Live{Err: errors.New("no etcd answers")}
			if tc.live > 0 {
				w.serves(tc.live)
			}
			plan := w.plan(t, noderun.ModeManifest)
			d := plan.Decision
			if d.InitialCluster != single || d.TargetVersion != "3.7" || d.ID[:17] != "20261126T120000Z-" || !strings.HasSuffix(d.Token, d.ID[17:]) {
				t.Errorf("decided %+v", d)
			}
			if diff := cmp.Diff([]string{"cp1"}, names(d.Old)); diff != "" {
				t.Error(diff)
			}
			if d.Proof.Highest != tc.highest || d.Proof.Floor != tc.floor || d.Revision <= tc.highest || d.Compacted < tc.highest || d.Compacted > d.Revision {
				t.Errorf("revision %d, compacted %d, %+v; want above %d", d.Revision, d.Compacted, d.Proof, tc.highest)
			}
			if plan.Node.Served.Etcd != (tc.live > 0) || plan.Node.Served.API {
				t.Errorf("served: %+v", plan.Node.Served)
			}
		})
	}
	one, other := w.plan(t, noderun.ModeManifest), w.plan(t, noderun.ModeManifest)
	if one.Decision.Token == other.Decision.Token || one.Decision.ClusterID == other.Decision.ClusterID {
		t.Error("two plans result in the same cluster (I4)")
	}
}

// The path of the snapshot in the plan is absolute, because a run may be resumed from another working
// directory.
func TestMakeAbsolute(t *testing.T) {
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	t.Chdir(filepath.Dir(w.snapshot))
	request := w.request(noderun.ModeManifest)
	request.Snapshot.Path = filepath.Base(w.snapshot)
	plan, err := Make(t.Context(), w.facts, request)
	kit.Must(t, err)
	if got := plan.Decision.Snapshot.Path; got != w.snapshot {
		t.Errorf("the snapshot is %s, want %s", got, w.snapshot)
	}
}

// With three members, the revisions of members without evidence are unknown, and the clock provides a
// minimum instead (I5).
func TestMakeThree(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", three)
	request := w.request(noderun.ModeManifest)
	request.Members = strings.Split(three, ",")[1:]
	for name, destroyed := range map[string][]string{"all": nil, "one is destroyed": {"cp3"}} {
		t.Run(name, func(t *testing.T) {
			request := request
			if request.Destroyed = destroyed; destroyed != nil {
				request.Members = request.Members[:1]
			}
			plan, err := Make(t.Context(), w.facts, request)
			kit.Must(t, err)
			d := plan.Decision
			if diff := cmp.Diff([]string{"cp1", "cp2", "cp3"}, names(d.Old)); diff != "" {
				t.Error(diff)
			}
			if diff := cmp.Diff(destroyed, d.Destroyed); diff != "" {
				t.Error(diff)
			}
			cluster, err := d.Cluster()
			kit.Must(t, err)
			if len(cluster.Members) != 1+len(request.Members) || notation.IDField(cluster.ID) != d.ClusterID {
				t.Errorf("%d members, cluster %s", len(cluster.Members), d.ClusterID)
			}
			if !d.Proof.Floor {
				t.Errorf("the revisions of two members are unknown, but got %+v", d.Proof)
			}
		})
	}
}

// A plan file can be used on the other nodes: they have the same decision, and each node creates its own
// part.
func TestAdopt(t *testing.T) {
	t.Parallel()
	plan := planOfThree(t)
	digest, err := plan.Decision.Digest()
	kit.Must(t, err)

	cp2 := newWorld(t, "kubeadm-1.37.yaml", three, "198.51.100.11", "198.51.100.12", "cp1", "cp2")
	adopted := reread(t, plan)
	adopted.Node.Mode = noderun.ModeSwap // as in the plan
	kit.Must(t, adopted.Adopt(t.Context(), cp2.facts, nil))
	if got, err := adopted.Decision.Digest(); got != digest || err != nil {
		t.Errorf("another decision: %v", err)
	}
	p := adopted.Node
	if p.Member != "cp2" || p.Mode != noderun.ModeSwap || !strings.HasPrefix(p.OldData, cp2.dir) || !strings.HasPrefix(p.NewData, cp2.dir) || !strings.HasPrefix(p.Parked, cp2.dir) {
		t.Errorf("part: %+v", p)
	}
	if base := filepath.Base(p.NewData); base != filepath.Base(plan.Node.NewData) {
		t.Errorf("new data in %s on cp2, but in %s on cp1", base, plan.Node.NewData)
	}
}

// A plan without a part is valid for any member. If it has a part for this member, that part must match the
// node.
func TestAdoptAgain(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*testing.T, *world, *Plan)
		want   string // expected difference
	}{
		"only a decision":       {func(_ *testing.T, _ *world, p *Plan) { p.Node = noderun.Part{} }, ""},
		"unchanged":             {func(*testing.T, *world, *Plan) {}, ""},
		"nothing is running":    {func(_ *testing.T, _ *world, p *Plan) { p.Node.Served = noderun.Served{Etcd: true, API: true} }, ""},
		"another manifest":      {func(_ *testing.T, _ *world, p *Plan) { p.Node.Manifests[1].SHA256 = "0" }, "kube-controller-manager.yaml has changed"},
		"a new manifest":        {func(_ *testing.T, _ *world, p *Plan) { p.Node.Manifests = p.Node.Manifests[1:] }, "no manifest of kube-apiserver"},
		"other data":            {func(_ *testing.T, _ *world, p *Plan) { p.Node.OldData += "-1" }, "the data directory is"},
		"another new directory": {func(_ *testing.T, _ *world, p *Plan) { p.Node.NewData += "-1" }, "the new data directory is"},
		"another edit":          {func(_ *testing.T, _ *world, p *Plan) { p.Node.Edits[0].To += "-1" }, "edited differently"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml", single)
			made := w.plan(t, noderun.ModeManifest)
			plan := reread(t, made)
			tc.change(t, w, plan)
			plan = reread(t, plan)
			err := plan.Adopt(t.Context(), w.facts, nil)
			if tc.want != "" {
				if !errors.Is(err, noderun.ErrChanged) || !strings.Contains(err.Error(), tc.want) || !plan.Node.Empty() {
					t.Errorf("got %v", err)
				}
				return
			}
			kit.Must(t, err)
			if diff := cmp.Diff(made.Node, plan.Node); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// The old data of a restore has the writes after its plan, so it is less than the margin behind.
func TestBumpIsNoLoss(t *testing.T) {
	t.Parallel()
	d := Decision{Proof: revision.Proof{Snapshot: 674, Highest: 659 + revision.Margin}}
	if n, known := d.Lost(); known {
		t.Errorf("%d revisions count as lost writes", n)
	}
}

func decide(t *testing.T, path string, b Basis) (Decision, []string, error) {
	in := &snapshot.Input{Path: path}
	defer in.Close()
	d, err := Decide(t.Context(), in, b)
	return d.Decision, d.Notes, err
}

// A decision can also be made on a machine that is not restored, from the evidence of the members.
func TestDecide(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", three)
	basis := Basis{
		InitialCluster: three, Old: oldVoters(w.facts), TargetVersion: "3.7", Now: w.request(noderun.ModeManifest).Now,
	}
	for id, name := range w.facts.Data.Source.Voters() {
		basis.Seen = append(basis.Seen, revision.Evidence{Source: "status of " + name, Revision: 1000, MemberID: id, Voters: w.facts.Data.Source.Voters()})
	}
	d, notes, err := decide(t, w.snapshot, basis)
	kit.Must(t, err)
	if d.Proof.Floor || d.Proof.Highest != 1000 || len(notes) > 0 || len(d.Old) != 3 {
		t.Errorf("%+v, %v", d, notes)
	}
	if diff := cmp.Diff(NewPlan(d, basis.Now), reread(t, NewPlan(d, basis.Now))); diff != "" {
		t.Error(diff)
	}
	if n, known := d.Lost(); n != 1000-d.Proof.Snapshot || !known {
		t.Errorf("lost %d, known: %t", n, known)
	}
	raised := filepath.Join(t.TempDir(), "raised.db")
	original, err := os.ReadFile(w.snapshot)
	kit.Must(t, err, os.WriteFile(raised, original, 0o600))
	file, err := os.OpenFile(raised, os.O_RDWR, 0)
	kit.Must(t, err)
	_, _, err = restore.Raise(t.Context(), file, restore.Config{Bump: restore.Bump{Mode: restore.BumpAuto}, MarkCompacted: true})
	kit.Must(t, err, file.Close())
	above, _, err := decide(t, raised, basis)
	kit.Must(t, err)
	if n, known := above.Lost(); n != 1000-d.Proof.Snapshot || !known || above.Revision <= above.Proof.Snapshot {
		t.Errorf("with a raised revision, the same snapshot loses %d, known: %t; %+v", n, known, above.Proof)
	}
	emptied := basis
	emptied.Seen = slices.Clone(basis.Seen)
	for i := range emptied.Seen {
		emptied.Seen[i].Revision = 1
	}
	behind, _, err := decide(t, w.snapshot, emptied)
	kit.Must(t, err)
	if !behind.Snapshot.Ahead || d.Snapshot.Ahead || above.Snapshot.Ahead {
		t.Errorf("ahead of empty members: %t; of newer members: %t, and %t if it was raised", behind.Snapshot.Ahead, d.Snapshot.Ahead, above.Snapshot.Ahead)
	}
	restored := d
	restored.Old = []Voter{{ID: "a1", Name: "cp1"}}
	if _, known := restored.Lost(); !known {
		t.Error("the number is unknown although all members were only replaced one after the other")
	}
	restored.Proof.Highest += minRaise
	if n, known := restored.Lost(); known {
		t.Errorf("%d revisions cannot be the number of writes: the snapshot contains none of the members", n)
	}
	restored.Proof.Snapshot, restored.Proof.Highest = 6*shortClock, 6*shortClock+56*minShortRaise
	if n, known := restored.Lost(); known {
		t.Errorf("56 seconds of the slower clock count as %d lost revisions", n)
	}
	basis.Seen = basis.Seen[1:]
	if d, _, err = decide(t, w.snapshot, basis); err != nil || !d.Proof.Floor {
		t.Errorf("without evidence of one of three members: %+v, %v", d, err)
	}
	folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
	kit.Must(t, err)
	defer folder.Close()
	if run, err := Run(t.Context(), folder, NewPlan(d, basis.Now), noderun.Options{}); run != nil || !errors.Is(err, ErrPlan) {
		t.Errorf("a decision was accepted as a plan: %v, %v", run, err)
	}
}

func TestAdoptRefuses(t *testing.T) {
	t.Parallel()
	plan := planOfThree(t)
	for name, tc := range map[string]struct {
		change []string
		set    func(*world)
		want   error
	}{
		"not a member":              {[]string{"198.51.100.11", "198.51.100.14", "cp1", "cp4"}, nil, ErrPlan},
		"a member with another URL": {[]string{"198.51.100.11", "198.51.100.14", "cp1", "cp2"}, nil, ErrPlan},
		"its etcd is above the plan": {
			[]string{"198.51.100.11", "198.51.100.12", "cp1", "cp2"},
			func(w *world) { w.serves(plan.Decision.Revision) }, revision.ErrNotCleared,
		},
		"its data are above the plan": {
			[]string{"198.51.100.11", "198.51.100.12", "cp1", "cp2"},
			func(w *world) { w.facts.Data.Source.Proven = plan.Decision.Revision }, revision.ErrNotCleared,
		},
		"its log is above the plan": {
			[]string{"198.51.100.11", "198.51.100.12", "cp1", "cp2"},
			func(w *world) { w.facts.Data.Source.Ahead = plan.Decision.Revision }, revision.ErrNotCleared,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			initial := three
			if tc.set == nil {
				initial = ""
			}
			w := newWorld(t, "kubeadm-1.37.yaml", initial, tc.change...)
			if tc.set != nil {
				tc.set(w)
			}
			if err := reread(t, plan).Adopt(t.Context(), w.facts, nil); !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
}

// Revisions that are found after the old etcd has stopped must also be below the plan's revision.
func TestCleared(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	d := w.plan(t, noderun.ModeManifest).Decision
	source := w.facts.Data.Source
	kit.Must(t, d.checkCleared(source))
	source.Ahead = d.Revision - source.Proven - 2 // the smallest safe revision is highest + 2
	kit.Must(t, d.checkCleared(source))
	source.Ahead++
	if err := d.checkCleared(source); !errors.Is(err, revision.ErrNotCleared) {
		t.Errorf("got %v", err)
	}
}

func TestMakeRefuses(t *testing.T) {
	t.Parallel()
	broken := errors.New("broken")
	for name, tc := range map[string]struct {
		set  func(*testing.T, *world, *Request)
		want error
	}{
		"no snapshot": {func(_ *testing.T, _ *world, request *Request) { request.Snapshot.Path += "x" }, os.ErrNotExist},
		"not a snapshot of etcd": {func(t *testing.T, w *world, _ *Request) {
			kit.Must(t, os.WriteFile(w.snapshot, make([]byte, 65536), 0o600))
		}, snapshot.ErrNotSnapshot},
		"no manifest of etcd":   {func(_ *testing.T, w *world, _ *Request) { w.facts.Etcd.Err = broken }, broken},
		"no flags":              {func(_ *testing.T, w *world, _ *Request) { w.facts.Etcd.FlagsErr = broken }, broken},
		"no manifest directory": {func(_ *testing.T, w *world, _ *Request) { w.facts.Manifests.Err = broken }, broken},
		"no data directory":     {func(_ *testing.T, w *world, _ *Request) { w.facts.Etcd.StorageErr = broken }, broken},
		"a member twice": {func(_ *testing.T, _ *world, request *Request) {
			request.Members = []string{"cp2=https://198.51.100.11:2380"}
		}, membership.ErrInvalid},
		"a member without URL": {func(_ *testing.T, _ *world, request *Request) { request.Members = []string{"cp2"} }, membership.ErrInvalid},
		"interrupted":          {nil, context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml", single)
			request := w.request(noderun.ModeManifest)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if tc.set == nil {
				cancel()
			} else {
				tc.set(t, w, &request)
			}
			if _, err := Make(ctx, w.facts, request); !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
}

// planOfThree returns a plan for three members that was made on cp1.
func planOfThree(t *testing.T) *Plan {
	t.Helper()
	w := newWorld(t, "kubeadm-1.37.yaml", three)
	request := w.request(noderun.ModeManifest)
	request.Members = strings.Split(three, ",")[1:]
	plan, err := Make(t.Context(), w.facts, request)
	kit.Must(t, err)
	return plan
}

func reread(t *testing.T, plan *Plan) *Plan {
	t.Helper()
	text, err := plan.Encode()
	kit.Must(t, err)
	again, err := Decode(text)
	kit.Must(t, err)
	return again
}

// A second restore starts above the revision of the first one, even if the data of the first one is
// missing, and whatever the time is (I5).
func TestMakeAboveEarlierRuns(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", "")
	before := w.plan(t, noderun.ModeManifest)
	before.Decision.Revision = 2 * before.Decision.Revision
	text, err := before.Encode()
	kit.Must(t, err)
	run := journal.Summary{Name: "20261126T115500Z-4f2a9c", Plan: text}
	for _, committed := range []bool{false, true} {
		run.State.Committed = committed
		w.facts.Runs.Runs = []journal.Summary{run}
		d := w.plan(t, noderun.ModeManifest).Decision
		if above := d.Revision >= before.Decision.Revision+revision.Margin; above != committed {
			t.Errorf("committed %t: %d after %d, %+v", committed, d.Revision, before.Decision.Revision, d.Proof)
		}
	}
}

// The revision of an etcd that has started empty does not count the writes that the old cluster had.
func TestLossIsUnknownAfterAnEmptyStart(t *testing.T) {
	t.Parallel()
	for _, startedEmpty := range []bool{false, true} {
		d := Decision{StartedEmpty: startedEmpty}
		d.Proof.Snapshot = 353
		d.Proof.Highest = 440

		if _, known := d.Lost(); known == startedEmpty {
			t.Errorf("started empty: %v, known: %v", startedEmpty, known)
		}
	}
}
