package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestDowngrades reads the runs with which version d347150e has taken a node of kubeadm back from Kubernetes 1.37 to
// 1.36: one that was killed after its cutover, and a complete one. They contain no keys.
func TestDowngrades(t *testing.T) {
	t.Parallel()
	for name, committed := range map[string]bool{"killed": false, "complete": true} {
		folder := filepath.Join(t.TempDir(), name)
		kit.Must(t, os.CopyFS(folder, os.DirFS(filepath.Join("testdata", "downgrades", name))))
		runs, err := journal.List(folder)
		if err != nil || len(runs) != 1 || runs[0].State.Committed != committed {
			t.Fatalf("%s: %+v, %v", name, runs, err)
		}
		output, err := os.ReadFile(filepath.Join(folder, runs[0].Name+".json"))
		kit.Must(t, err)
		for _, finding := range differences(name, decode(t, output), decode(t, nodeRun(t, folder, runs[0].Name))) {
			t.Error(finding)
		}
		checkDowngrade(t, folder, runs[0].Name)
	}
}

// checkDowngrade checks that a run has all that a resume or a rollback needs: its plan, and the manifests of
// the upgrade.
func checkDowngrade(t *testing.T, folder, name string) {
	t.Helper()
	open, err := journal.Open(folder, journal.Options{})
	kit.Must(t, err)
	defer open.Close()
	run, err := open.Resume(name)
	kit.Must(t, err)
	defer run.Close()
	plan, err := noderestore.Decode(run.Plan())
	kit.Must(t, err)
	manifests := map[string]string{} // by file name
	for _, kept := range run.State().Kept {
		text, err := run.Read(kept)
		kit.Must(t, err)
		manifests[kept.Name] = string(text)
	}
	if plan.Decision.Downgrade != "v1.36.3" || len(plan.Node.Replacements) != 4 {
		t.Errorf("%s: to %q, with %+v", name, plan.Decision.Downgrade, plan.Node.Replacements)
	}
	for _, r := range plan.Node.Replacements {
		if r.CurrentImage == "" || !strings.Contains(manifests[r.Component+".yaml"], r.CurrentImage) {
			t.Errorf("%s: the upgraded manifest of %s is not kept", name, r.Component)
		}
	}
	if !run.State().Committed {
		return
	}
	old, err := noderestore.OldDataOf(run)
	if data, _ := old.Dirs(); err != nil || data != "/var/lib/etcd" || old.Replaced != plan.Decision.ID {
		t.Errorf("%s: old data %+v, %v", name, old, err)
	}
}

// TestDowngradePlan reads the plan for the whole control plane that version d347150e has made for the same downgrade.
// Nothing of it may be lost when it is written again, because the nodes get their parts from it.
func TestDowngradePlan(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/downgrades/plan.json")
	kit.Must(t, err)
	plan, err := clusterrestore.Decode(text)
	kit.Must(t, err)
	again, err := notation.EncodeDocument(plan)
	kit.Must(t, err)
	for _, finding := range differences("plan", decode(t, text), decode(t, again)) {
		t.Error(finding)
	}
}
