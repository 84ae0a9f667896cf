//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/e2e/probe"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Three members are restored with one plan, without a workstation. Without the plan, a node refuses. With
// it, no node starts its new etcd before all nodes have stopped the old one (I6), and all of them form one
// cluster.
func TestSeveralMembers(t *testing.T) {
	f := setUpFleet(t, lab.Options{Nodes: 3})
	f.save(t)
	step(t, "the helpers", f.testHarness)
	t.Run("not alone", func(t *testing.T) {
		r := f.run(t, restore()...)
		requireCode(t, refused, r)
		if !strings.Contains(r.Stderr, "OldQuorum") || !strings.Contains(r.Stderr, "--member cp2=https://") {
			t.Errorf("the error does not contain the solution:\n%s", r.Stderr)
		}
		f.requireManifests(t)
	})
	f.planByHand(t)
	t.Run("rolled back because the other nodes do not arrive", func(t *testing.T) {
		r := f.run(t, "restore", planFile, "--yes", "--meet-timeout", "3s")
		requireCode(t, rolledBack, r)
		if !strings.Contains(r.Stderr, "stop/others") {
			t.Errorf("rolled back for another reason:\n%s", r.Stderr)
		}
		f.requireOld(t)
	})
	began := time.Now()
	for _, r := range f.everywhere(t, node("restore", planFile, "--yes")...) {
		requireCode(t, done, r)
	}
	longest, from := f.history.Gap(began)
	t.Logf("cp1 was not ready for %.1f s; no writes for %.1f s from %v on", f.ready.Downtime(began).Seconds(), longest.Seconds(), from.Format(time.TimeOnly))
	f.requireRestored(t)
}

const planFile = "/root/plan.json"

// planByHand makes a plan on the first node, and copies it and the snapshot to all nodes.
func (f *fleet) planByHand(t *testing.T) {
	t.Helper()
	plan := []string{"plan", snapshot, "-o", "json"}
	for _, n := range f.Nodes()[1:] {
		plan = append(plan, "--member", n.Name+"=https://"+n.Address(t)+":2380")
	}
	made := f.run(t, plan...)
	requireJSON(t, "NodePlan", made)
	content := f.node.Read(t, snapshot)
	for _, n := range f.Nodes() {
		n.Write(t, snapshot, content, 0o600)
		n.Write(t, planFile, []byte(made.Stdout), 0o600)
	}
}

// everywhere runs a command on all nodes simultaneously.
func (f *fleet) everywhere(t *testing.T, args ...string) []lab.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	results := make([]lab.Result, len(f.Nodes()))
	errs := make([]error, len(results))
	var running sync.WaitGroup
	for i, n := range f.Nodes() {
		running.Go(func() { results[i], errs[i] = n.Try(ctx, args...) })
	}
	running.Wait()
	kit.Must(t, errs...)
	return results
}

// requireOneCluster checks that all members answer, that they belong to one cluster and have the same keys,
// and that all API servers are ready.
func (s *scene) requireOneCluster(t *testing.T) {
	t.Helper()
	var endpoints []string
	for _, n := range s.Nodes() {
		endpoints = append(endpoints, "https://"+n.Address(t)+":2379")
	}
	var status []struct {
		Status struct{ Header struct{ Revision int64 } }
	}
	kit.Must(t, json.Unmarshal([]byte(s.node.Must(t, lab.Etcdctl("endpoint", "status", "-w", "json")...)), &status))
	// Compare the keys at one revision that all members have reached, because the cluster is still in use.
	output := s.node.Must(t, lab.EtcdctlAt(endpoints, "endpoint", "hashkv", "-w", "json", "--rev", strconv.FormatInt(status[0].Status.Header.Revision, 10))...)
	var hashes []struct {
		Endpoint string
		HashKV   struct {
			Header struct {
				ClusterID uint64 `json:"cluster_id"`
			}
			Hash uint32
		}
	}
	kit.Must(t, json.Unmarshal([]byte(output), &hashes))
	if len(hashes) != len(endpoints) {
		t.Fatalf("%d members answer:\n%s", len(hashes), output)
	}
	for _, h := range hashes[1:] {
		if h.HashKV.Hash != hashes[0].HashKV.Hash || h.HashKV.Header.ClusterID != hashes[0].HashKV.Header.ClusterID {
			t.Errorf("%s differs from %s:\n%s", h.Endpoint, hashes[0].Endpoint, output)
		}
	}
	for _, n := range s.Nodes() {
		config, err := probe.Config(s.Kubeconfig(), n.Address(t))
		kit.Must(t, err)
		ready, err := probe.Watch(t.Context(), config)
		kit.Must(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		err = ready.WaitReady(ctx, time.Second)
		cancel()
		ready.Close()
		if err != nil {
			t.Error(fmt.Errorf("%s: %w", n.Name, err))
		}
	}
}
