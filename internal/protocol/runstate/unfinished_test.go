package runstate_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/internal/protocol/runstate"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func TestUnfinishedIsNamedByItsKind(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]string{noderestore.Kind: "Restore 7 stopped", noderejoin.Kind: "Rejoin 7 stopped"} {
		input := topologytest.Input("cp1", "cp2", "cp3")
		answer := &input.Answers[0]
		answer.Runs = runstate.Unfinished([]runstate.Run{{Name: "7", State: "unfinished", Plan: &runstate.Plan{Kind: kind}}})
		plane, err := topology.New(input, topology.Choice{})
		kit.Must(t, err)
		for _, got := range []string{plane.Verdict.Message, answer.Report.Judge(answer.Runs).Message} {
			if !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %q, want %q", kind, got, want)
			}
		}
	}
}
