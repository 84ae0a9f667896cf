package clusterrestore

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// firstOf returns the first node of a healthy cluster. It has no runs, and nothing to remove or fix.
func firstOf(in topology.Input) *fleettest.Node {
	return &fleettest.Node{Host: "cp1", Answer: func(args []string) (any, error) {
		if args[1] == "status" {
			return nodeapi.Status{Report: *in.Answers[0].Report}, nil
		}
		return "{}", nil
	}}
}

// TestAssumedLocal checks that no command without a survey takes the answer of one node for the answer of all.
func TestAssumedLocal(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{{"cp1"}, {"cp1", "cp2", "cp3"}} {
		f := fleettest.New(firstOf(topologytest.Input(names...)))
		fleet.AssumeLocal(t.Context(), f.Nodes, func(hosts ...string) string { return strings.Join(hosts, ",") })

		pruned, pruning := PruneOldData(t.Context(), f, nodeapi.PruneRequest{})
		_, removing := PruneOldData(t.Context(), f, nodeapi.PruneRequest{Yes: true})
		fixed, fixing := FixPaths(t.Context(), f, true)
		_, cleaning := f.Clean(t.Context(), nil)
		_, undoing := NewestRestore(t.Context(), f, nil, "")
		_, reporting := f.LastRestore(t.Context())
		alone := len(names) == 1
		if (pruned != nil) != alone || (fixed != nil) != alone {
			t.Errorf("%v: prune reports %v, and fix-paths %v", names, pruned, fixed)
		}
		for i, err := range []error{pruning, removing, fixing, cleaning, undoing, reporting} {
			if complete := err == nil || errors.Is(err, journal.ErrNoRun); complete != alone {
				t.Fatalf("%v, command %d: %v", names, i, err)
			}
			if !alone && (!strings.Contains(err.Error(), "cp2 and cp3") || !strings.Contains(hint.Of(err), "10.0.0.2,10.0.0.3")) {
				t.Errorf("command %d: %v\nhint: %s", i, err, hint.Of(err))
			}
		}
	}
}

// withServer is a workstation whose API server answers.
type withServer struct {
	fleet.Workstation
	answer *topology.Kubernetes
}

func (w withServer) AskKubernetes(context.Context) (*topology.Kubernetes, error) {
	return w.answer, nil
}

// TestStoredHosts checks that stored hosts are refused if, and only if, the API server provably belongs to another cluster.
func TestStoredHosts(t *testing.T) {
	t.Parallel()
	in := topologytest.Input("cp1")
	for _, c := range []struct {
		storedIn, system string
		want             error
	}{
		{"hosts.yaml", "other", topology.ErrDisagree},
		{"hosts.yaml", in.Kubernetes.System, nil},
		{"hosts.yaml", "", nil},
		{"", "other", nil},
	} {
		open := func() *fleet.Fleet {
			server := *in.Kubernetes
			server.System = c.system
			f := fleettest.New(firstOf(in))
			f.Workstation = withServer{f.Workstation, &server}
			f.StoredIn = c.storedIn
			return f
		}

		_, surveying := open().Survey(t.Context(), fleet.SurveyRequest{})
		_, pruning := PruneOldData(t.Context(), open(), nodeapi.PruneRequest{Yes: true})
		_, fixing := FixPaths(t.Context(), open(), true)
		if errs := []error{surveying, pruning, fixing}; slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, c.want) }) {
			t.Errorf("%+v: %v", c, errs)
		}
		if _, err := open().Survey(t.Context(), fleet.SurveyRequest{OnlyShown: true}); err != nil {
			t.Errorf("%+v: status: %v", c, err)
		}
	}
}
