package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestLossOfEachCluster checks that the question names what each old cluster loses, and which one a rollback brings back.
func TestLossOfEachCluster(t *testing.T) {
	t.Parallel()
	r := clusterPlanReport{hasOldData: true, plan: &clusterrestore.Plan{Decision: noderestore.Decision{
		Proof: revision.Proof{Snapshot: 400, Highest: 450},
		OldClusters: []topology.OldCluster{
			{Members: []string{"cp1", "cp2"}, Revision: 450}, {Members: []string{"cp3"}, Revision: 390}, {Members: []string{"cp4"}},
		},
	}}}
	r.losses = []*objectLoss{
		{RestoreSummary: kubediff.RestoreSummary{With: "etcd on cp1"}},
		{RestoreSummary: kubediff.RestoreSummary{With: "etcd on cp3", Namespaces: []string{"shop"}}},
		{RestoreSummary: kubediff.RestoreSummary{Unknown: "etcd on cp4 is down"}},
	}

	question := r.confirmation(hint.Target{}).Words()
	kit.Fits(t, question)
	for _, want := range []string{
		"replace 3 clusters with one",
		"cluster of cp1 and cp2: revision 450, 50 above the snapshot cluster",
		"cluster of cp3: revision 390, not above the snapshot; removes the whole namespace shop",
		"cluster of cp4: its revision is unknown; the affected objects are unknown",
		"to give all nodes the data of cp1 and cp2:",
	} {
		if !strings.Contains(strings.Join(strings.Fields(question), " "), want) {
			t.Errorf("no %q in\n%s", want, question)
		}
	}
}

// TestRestoreIsOffered checks that status offers the restore of all nodes only where plan accepts them.
func TestRestoreIsOffered(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]bool{
		"cp1 cp2 cp3 restored by hand":      true,
		"cp3 restored by hand":              true,
		"cp1 cp2 restored by hand, cp3 off": false,
		"cp1 restored, cp2 cp3 stopped":     false,
		"all well":                          false,
	} {
		plane, err := topology.New(topologytest.Situation(t, 3, situation), topology.Choice{})
		kit.Must(t, err)

		o := &StatusOptions{ClusterOptions: cli.ClusterOptions{Options: cli.NewOptions()}}
		steps := strings.Join(o.Commands(plane), "\n")
		if strings.Contains(steps, " restore SNAPSHOT") != want {
			t.Errorf("%s:\n%s", situation, steps)
		}
	}
}
