package save

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestCorruptMemberIsNotChosen checks that only --node selects a member with the alarm CORRUPT while another one serves.
func TestCorruptMemberIsNotChosen(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ situation, from, want string }{
		{"cp1 cp2 differs", "", "cp3"},
		{"cp2 cp3 differs", "", "cp1"},
		{"cp1 differs", "cp1", "cp1"},
	} {
		plane, err := topology.New(topologytest.Situation(t, 3, tc.situation), topology.Choice{})
		kit.Must(t, err)
		plan, err := chooser{Request: Request{From: tc.from}, plane: plane}.choose()
		kit.Must(t, err)
		if plan.Node.Name != tc.want {
			t.Errorf("%s: chose %s, want %s", tc.situation, plan.Node.Name, tc.want)
		}
	}
}

// Data that may be the cluster's is not saved by default, and the hint has the flag that selects it.
func TestUnprovenDataIsOffered(t *testing.T) {
	t.Parallel()
	plane, err := topology.New(topologytest.Situation(t, 1, "cp1 empty, cp1 with foreign data next to it"), topology.Choice{})
	kit.Must(t, err)

	_, err = chooser{plane: plane}.choose()
	if !errors.Is(err, ErrNoSource) || !strings.HasSuffix(hint.Of(err), "--node cp1:/var/lib/etcd/default") {
		t.Errorf("got %v, with the hint %q", err, hint.Of(err))
	}

	plane.Node("cp1").Report.Data.Ignored[0].Revision = 1
	_, err = chooser{plane: plane}.choose()
	if !errors.Is(err, ErrNoSource) || strings.Contains(hint.Of(err), "--node") {
		t.Errorf("data without keys: got %v, with the hint %q", err, hint.Of(err))
	}
}
