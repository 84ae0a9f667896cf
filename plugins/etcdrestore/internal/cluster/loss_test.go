package cluster

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestObjectLoss checks that a plan only asks a member that serves, and claims no more than that member has compared.
func TestObjectLoss(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(file, fixture.Options{Keys: 60, Bytes: 100_000, UID: "1"}))
	partial := kubediff.Answer{Compared: 1, Stopped: "too slow", Differ: map[int][]kubediff.Key{0: {{Key: "/registry/namespaces/payroll"}}}}
	for name, tc := range map[string]struct {
		state  topology.State
		answer kubediff.Answer
		want   string
	}{
		"no quorum":  {topology.NoLeader, partial, "^Objects Unknown: .*no etcd member is healthy$"},
		"no answer":  {topology.Serving, kubediff.Answer{Stopped: "refused"}, "^Objects Unknown: .*refused$"},
		"incomplete": {topology.Serving, partial, "etcd on cp1 Incomplete: too slow; not completely compared: .*Removed: at least 1 namespace the whole namespace payroll Reverted: unknown"},
	} {
		plane := &topology.ControlPlane{Nodes: []topology.Node{{Name: "cp1", Host: "cp1", State: tc.state, Member: &topology.Member{}, Report: &topology.Report{System: "1"}}}}
		r := &plannedRestore{
			Plan: &clusterrestore.Plan{}, Plane: plane, source: openSource(t, file), cluster: &cli.ClusterOptions{Options: cli.NewOptions()},
			fleet: fleettest.New(&fleettest.Node{Host: "cp1", Answer: func([]string) (any, error) { return tc.answer.Pack() }}),
		}
		var p output.Page
		r.compareObjects(t.Context()).print(&p)
		if !regexp.MustCompile(tc.want).MatchString(strings.Join(strings.Fields(p.String()), " ")) {
			t.Errorf("%s:\n%s", name, p.String())
		}
	}
}

func TestCountOfOneObject(t *testing.T) {
	t.Parallel()
	for resource, want := range map[string]string{
		"namespaces":                        "1 namespace",
		"ingresses.networking.k8s.io":       "1 ingress.networking.k8s.io",
		"networkpolicies.networking.k8s.io": "1 networkpolicy.networking.k8s.io",
		"prometheuses.example.com":          "1 object of prometheuses.example.com",
	} {
		if got := countObjects(1, resource); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
