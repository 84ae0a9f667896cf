package fleet_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
)

// TestSurveyRefusesOtherProtocol checks that a node with the program of another release does not count as unreachable.
func TestSurveyRefusesOtherProtocol(t *testing.T) {
	t.Parallel()
	refusal := transport.OtherProtocol("cp2")
	current := &fleettest.Node{Host: "cp1", Answer: func([]string) (any, error) { return "{}", nil }}
	other := &fleettest.Node{Host: "cp2", Answer: func([]string) (any, error) { return nil, refusal }}
	withPod := fleettest.New(current)
	withPod.Failed = []fleet.Unreached{{Name: "cp2", Err: refusal, Pod: true}}

	for name, f := range map[string]*fleet.Fleet{"in a request": fleettest.New(current, other), "at the start of a pod": withPod} {
		_, err := f.Survey(t.Context(), fleet.SurveyRequest{OnlyShown: true})
		if !errors.Is(err, transport.ErrProtocol) || !strings.Contains(hint.Of(err), "--node-program") {
			t.Errorf("%s: error %v, hint %q", name, err, hint.Of(err))
		}
	}
}
