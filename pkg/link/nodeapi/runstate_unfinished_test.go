package nodeapi_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func TestUnfinishedIsNamedByItsKind(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]string{noderestore.Kind: "Restore 7 stopped", noderejoin.Kind: "Rejoin 7 stopped"} {
		input := topologytest.Input("cp1", "cp2", "cp3")
		answer := &input.Answers[0]
		answer.Runs = nodeapi.UnfinishedRuns([]nodeapi.Run{{Name: "7", State: "unfinished", RunPlan: &nodeapi.RunPlan{Kind: kind}}})
		plane, err := topology.New(input, topology.Choice{})
		kit.Must(t, err)
		for _, got := range []string{plane.Verdict.Message, answer.Report.Judge(answer.Runs).Message} {
			if !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %q, want %q", kind, got, want)
			}
		}
	}
}
