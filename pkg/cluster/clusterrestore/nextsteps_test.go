package clusterrestore_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// connect returns the nodes of a world, of which those with the names are reached through an API server.
func connect(w *world, inPods ...string) clusterrestore.Nodes {
	nodes := w.byName()
	for _, name := range inPods {
		nodes[name] = throughServer{w.node(name)}
	}
	return nodes
}

// The nodes continue after Ctrl-C, so no phase and no connection may get a command that only works before the commit point.
func TestHintAfterInterrupt(t *testing.T) {
	t.Parallel()
	const commands = ": etcd-restore resume " + testID + "; or return to the old data: etcd-restore rollback " + testID + " --to-old-data"
	for way, tc := range map[string]struct {
		inPods []string
		when   string
	}{
		"ssh":           {nil, "from any machine"},
		"helper pods":   {[]string{"cp1", "cp2", "cp3"}, "when an API server answers"},
		"external etcd": {[]string{"cp1"}, "when an API server answers"},
	} {
		for _, step := range []string{"stop/manifests", "stop/others", "verify/ready"} {
			t.Run(way+" at "+step, func(t *testing.T) {
				t.Parallel()
				plan := testPlan(t)
				synctest.Test(t, func(t *testing.T) {
					w := newWorld("cp1", "cp2", "cp3")
					ctx, stop := context.WithCancel(t.Context())
					defer stop()

					_, err := runPlan(ctx, plan, connect(w, tc.inPods...), testOptions(&progress{on: at("cp2", step, stop)}))
					if got := hint.Of(err); !strings.HasSuffix(got, tc.when+commands) {
						t.Errorf("%v: the hint is %q", err, got)
					}
					w.settle(t)
				})
			})
		}
	}
}

// If no API server returns, new helper pods cannot start either.
func TestHintWithoutServer(t *testing.T) {
	t.Parallel()
	plan := testPlan(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld("cp1", "cp2", "cp3")
		names := []string{"cp1", "cp2", "cp3"}
		p := &progress{on: at("cp2", "stop/manifests", func() {
			for _, name := range names {
				w.node(name).Cut()
			}
		})}

		_, err := runPlan(t.Context(), plan, connect(w, names...), testOptions(p))
		if !errors.Is(err, workflow.ErrStuck) {
			t.Fatalf("error %v", err)
		}
		for _, verb := range []string{"resume", "rollback"} {
			if want := verb + " " + testID + " --ssh root@host-cp1,root@host-cp2,root@host-cp3"; !strings.Contains(hint.Of(err), want) {
				t.Errorf("%q is not in the hint %q", want, hint.Of(err))
			}
		}
	})
}
