package remedy

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// The state that the diagnosis derives from all reports can forbid a start that the node's own report allows.
func TestStartNeedsMemberWithData(t *testing.T) {
	t.Parallel()
	check := func(change func(*topology.Node)) *decision.Refusal {
		r := choose(t, topologytest.Situation(t, 3, "cp1 stopped, cp1 no kubelet"))
		change(r.Plane.Node("cp1"))
		return refusal(r, decision.StartKubelet{})
	}
	if got := check(func(*topology.Node) {}); got != nil {
		t.Fatal(got)
	}

	for name, tc := range map[string]struct {
		change func(*topology.Node)
		word   string
	}{
		"no report":       {func(n *topology.Node) { n.Report = nil }, "connection"},
		"excluded":        {func(n *topology.Node) { n.Excluded = true }, "excluded"},
		"no data":         {func(n *topology.Node) { n.State = topology.NoData }, "intact"},
		"damaged":         {func(n *topology.Node) { n.State = topology.Damaged }, "intact"},
		"another cluster": {func(n *topology.Node) { n.State = topology.Foreign }, "not a member"},
		"removed":         {func(n *topology.Node) { n.Member = nil }, "not a member"},
	} {
		if got := check(tc.change); got == nil || !strings.Contains(got.Because, tc.word) {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// previewing is a cluster whose nodes answer each request with these previews.
type previewing struct {
	Cluster
	previews []nodefix.Preview
}

func (p previewing) Fix(context.Context, string, nodeapi.FixRequest) (nodeapi.FixAnswer, error) {
	return nodeapi.FixAnswer{Previews: p.previews}, nil
}

// An action is dropped if it is not known which preview describes it.
func TestOnePreviewForEachAction(t *testing.T) {
	t.Parallel()
	for previews, dropped := range map[int]int{1: 0, 2: 1, 0: 1} {
		r := choose(t, topologytest.Situation(t, 1, "cp1 stopped, cp1 no kubelet, no API"))
		refused := r.preview(t.Context(), previewing{previews: make([]nodefix.Preview, previews)})
		if len(refused) != dropped || len(r.Actions) != 1-dropped {
			t.Errorf("%d previews: %d actions are refused, and %q remains", previews, len(refused), describeActions(r))
		}
	}
}

func TestCheckNodes(t *testing.T) {
	t.Parallel()
	r := choose(t, topologytest.Situation(t, 1, "cp1 empty, no API"))
	for failure, want := range map[string]error{"": nil, "the disk is full": preflight.ErrPreflight} {
		if err := r.checkNodes(t.Context(), previewing{previews: []nodefix.Preview{{Error: failure}}}, nodefix.Preflight{}); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", failure, err, want)
		}
	}
}

// Only a start can let etcd serve older data than a directory has.
func TestRefusedStartLosesNothing(t *testing.T) {
	t.Parallel()
	for refusal, loses := range map[string]bool{"": true, "masked": false} {
		r := choose(t, topologytest.Situation(t, 1, "cp1 stopped, cp1 no kubelet, cp1 at a lower revision, cp1 moved away, no API"))
		r.preview(t.Context(), previewing{previews: []nodefix.Preview{{Error: refusal}}})
		if got := r.Consents(); slices.Contains(got, Loss) != loses {
			t.Errorf("with the refusal %q, the risks are %v", refusal, got)
		}
	}
}
