//go:build e2e

package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestCluster restores a cluster with three nodes from one workstation. All parts use the same cluster,
// because a restored cluster must behave like any other one.
func TestCluster(t *testing.T) { testCluster(t, lab.Options{Nodes: 3}) }

// TestClusterInUnits is like TestCluster, but systemd runs etcd.
func TestClusterInUnits(t *testing.T) { testCluster(t, lab.Options{Nodes: 3, Units: true}) }

func TestClusterInAllUnits(t *testing.T) { testCluster(t, lab.Options{Nodes: 3, AllUnits: true}) }

func testCluster(t *testing.T, o lab.Options) {
	f := setUpFleet(t, o)
	for _, part := range []struct {
		name string
		test func(*testing.T)
		pods bool // needs static pods, because it edits etcd's manifest or stops programs on a node
	}{
		{"restored", f.testRestored, false},
		{"fails", f.testFails, true},
		{"killed", f.testKilled, false},
		{"cut", f.testCut, true},
		{"lost", f.testLost, false},
		{"rejoined", f.testRejoined, false},
		{"recovered", f.testRecovered, false},
		{"upload", f.testUpload, true},
	} {
		if part.pods && f.Units() {
			continue
		}
		if !t.Run(part.name, part.test) {
			return // after a failure, the cluster is in an unknown state
		}
	}
}

// Without ssh, but with a running API server, the plugin saves a snapshot and restores it through helper
// pods. Afterwards, kubeadm works with the restored cluster. All later parts use ssh.
func (f *fleet) testRestored(t *testing.T) {
	f.saveOver(t)
	f.restore(t)
	r := f.cluster(t, "check", "-o", "json")
	requireJSON(t, "Check", r)
	var checked struct{ Run string }
	kit.Must(t, json.Unmarshal([]byte(r.Stdout), &checked))
	run := checked.Run
	t.Run("kubeadm works", func(t *testing.T) {
		for _, n := range f.Nodes() {
			if f.Units() { // kubeadm does not manage them
				break
			}
			one := &scene{Lab: f.Lab, node: n}
			one.requireKubeadm(t, hostPath(t, n.Manifests(t)["etcd.yaml"]))
		}
	})
	t.Run("without a command", func(t *testing.T) {
		r := f.cluster(t)
		requireCode(t, done, r)
		if !strings.Contains(r.Stdout, "3 control-plane nodes are ready") || !strings.Contains(r.Stdout, "kubectl etcd-restore status") {
			t.Errorf("got the output\n%s", r.Stdout)
		}
	})
	t.Run("completion", func(t *testing.T) {
		if !f.Units() { // the API server only knows members with static pods
			f.testCompletion(t, run)
		}
	})
	t.Run("report", func(t *testing.T) {
		r := f.cluster(t, "report", run)
		requireCode(t, done, r)
		if strings.Contains(r.Stdout, "PRIVATE KEY") || !strings.HasPrefix(r.Stdout, "# ") || !strings.Contains(r.Stdout, "cp3") {
			t.Errorf("the output is not a report:\n%s", r.Stdout)
		}
		requireText(t, r.Stdout, "before the first job began")
		requireText(t, f.cluster(t, "report", "unknown").Stderr, "for the last restore, run: kubectl etcd-restore report "+run)
	})
}
