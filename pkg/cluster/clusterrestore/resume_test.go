package clusterrestore_test

import (
	"context"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// list returns the connections to all nodes, without the names of their members.
func (w *world) list() (all []transport.Node) {
	for _, n := range w.nodes {
		all = append(all, n)
	}
	return all
}

// begin runs a restore until a node reaches a step. Then the workstation disappears, as if it was killed.
func (w *world) begin(t *testing.T, plan *clusterrestore.Plan, node, step string) {
	t.Helper()
	w.node(node).kill = step
	gone := make(chan struct{})
	go func() {
		p := &progress{}
		p.on = func(s nodeapi.RunStatus) {
			if s.Node == node && s.Still {
				close(gone)
				runtime.Goexit()
			}
		}
		_, _ = runPlan(context.Background(), plan, w.byName(), testOptions(p))
	}()
	<-gone
}

// Another workstation can continue a restore, in any step in which the first workstation and a node have stopped.
func TestResume(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		step     string
		do       func(context.Context, *clusterrestore.Found, clusterrestore.Nodes, clusterrestore.Options) (*clusterrestore.Result, error)
		want     error
		outcomes string
	}{
		"resume, killed while staging":     {"stage/data", clusterrestore.Resume, clusterrestore.ErrNothingStopped, allBack},
		"resume, killed while stopping":    {"stop/manifests", clusterrestore.Resume, nil, allComplete},
		"resume, killed at the commit":     {"start/commit", clusterrestore.Resume, nil, allComplete},
		"resume, killed while verifying":   {"verify/ready", clusterrestore.Resume, nil, allComplete},
		"rollback, killed while staging":   {"stage/data", clusterrestore.Rollback, nil, allBack},
		"rollback, killed while stopping":  {"stop/manifests", clusterrestore.Rollback, nil, allBack},
		"rollback, killed while verifying": {"verify/ready", clusterrestore.Rollback, workflow.ErrCommitted, "complete, open, complete"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan := testPlan(t)
			synctest.Test(t, func(t *testing.T) {
				w := newWorld("cp1", "cp2", "cp3")
				w.begin(t, plan, "cp2", tc.step)
				found, nodes, err := clusterrestore.Find(t.Context(), w.list(), "")
				if err != nil {
					t.Fatal(err)
				}
				if found.Run != testID || strings.Join(found.Names(), " ") != "cp1 cp2 cp3" {
					t.Errorf("found %+v", found)
				}
				_, err = tc.do(t.Context(), found, nodes, testOptions(&progress{}))
				if !errors.Is(err, tc.want) {
					t.Errorf("error %v, want %v", err, tc.want)
				}
				if err != nil && hint.Of(err) == "" {
					t.Error("there is no hint")
				}
				w.settle(t)
				if got := w.outcomes(); got != tc.outcomes {
					t.Errorf("nodes are %s, want %s", got, tc.outcomes)
				}
			})
		})
	}
}

// After a run was resumed, an earlier failure does not count.
func TestResumeAfterFailure(t *testing.T) {
	t.Parallel()
	plan := testPlan(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld("cp1", "cp2", "cp3")
		w.node("cp2").fail["verify/ready"] = "webhook"
		if _, err := runPlan(t.Context(), plan, w.byName(), testOptions(&progress{})); !errors.Is(err, workflow.ErrStuck) {
			t.Fatal(err)
		}
		for _, mended := range []bool{false, true} {
			time.Sleep(time.Minute) // of the test's fake clock
			if mended {
				delete(w.node("cp2").fail, "verify/ready")
			}
			found, nodes, err := clusterrestore.Find(t.Context(), w.list(), "")
			if err != nil {
				t.Fatal(err)
			}
			if _, err = clusterrestore.Resume(t.Context(), found, nodes, testOptions(&progress{})); (err == nil) != mended {
				t.Errorf("mended: %t: %v", mended, err)
			}
		}
		if got := w.outcomes(); got != allComplete {
			t.Errorf("nodes are %s", got)
		}
	})
}

// Find does not return a run that has ended on all nodes, unless its ID is given. If a node does not answer, Find
// returns an error, because that node may have an unfinished run.
func TestFind(t *testing.T) {
	t.Parallel()
	plan := testPlan(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld("cp1", "cp2", "cp3")
		if _, _, err := clusterrestore.Find(t.Context(), w.list(), ""); !errors.Is(err, journal.ErrNoRun) {
			t.Errorf("before any run: %v", err)
		}
		if _, err := runPlan(t.Context(), plan, w.byName(), testOptions(&progress{})); err != nil {
			t.Fatal(err)
		}
		if last, _, err := clusterrestore.Find(t.Context(), w.list(), ""); !errors.Is(err, journal.ErrNoRun) || last == nil || last.Run != testID {
			t.Errorf("after one that is finished: %+v, %v", last, err)
		}
		found, _, err := clusterrestore.Find(t.Context(), w.list(), testID)
		if err != nil || !found.Finished() {
			t.Errorf("by its ID: %+v, %v", found, err)
		}
		w.node("cp3").Cut()
		if _, _, err := clusterrestore.Find(t.Context(), w.list(), testID); !errors.Is(err, transport.ErrConnection) {
			t.Errorf("with a node out of reach: %v", err)
		}
	})
}

// oneNode is a node with an unfinished run that is not a restore.
type oneNode struct {
	transport.Node
	kind string // of the run's plan
}

func (oneNode) Name() string { return "new" }

func (m oneNode) Run(_ context.Context, c transport.Command) error {
	_, err := io.WriteString(c.Stdout, `{"items":[{"name":"1","kind":"`+m.kind+`","state":"unfinished","step":"start/manifests","decisionID":"x","member":"new"}]}`)
	return err
}

// Find ignores a rejoin and a part of a rebuild, because their nodes do not know the signals of a restore.
func TestFindOnlyRestores(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{noderebuild.Kind, noderejoin.Kind} {
		for _, run := range []string{"", "x", "1"} {
			if _, _, err := clusterrestore.Find(t.Context(), []transport.Node{oneNode{kind: kind}}, run); !errors.Is(err, journal.ErrNoRun) {
				t.Errorf("%s, %q: %v", kind, run, err)
			}
		}
	}
}
