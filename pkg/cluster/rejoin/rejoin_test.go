package rejoin

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestRejoinArguments checks that endpoints, cluster and directory come from the serving nodes. If
// there are two clusters, the user has to choose.
func TestRejoinArguments(t *testing.T) {
	t.Parallel()
	r := Request{Settings: settings.Settings{Sync: time.Minute}}
	arguments := func(others []proof.Facts) ([]string, error) {
		job, err := newJob(fleettest.New(), r, others)
		return job.Job("").Args, err
	}
	dead := proof.Facts{Node: "cp4", Etcd: proof.Etcd{Error: "refused", Reason: reason.NoAnswer}}
	args, err := arguments([]proof.Facts{dead, fleettest.Facts("cp1", "a1"), fleettest.Facts("cp2", "a2")})
	encoded, _ := json.Marshal(r.Settings)
	want := "node rejoin --endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379 --cluster-id=c1 --settings=" + string(encoded) + " --others-data-dir=/var/lib/etcd --yes"
	if err != nil || strings.Join(args, " ") != want {
		t.Errorf("%q, %v", args, err)
	}
	other := fleettest.Facts("cp2", "a2")
	other.Etcd.ClusterID = "c2"
	two := []proof.Facts{fleettest.Facts("cp1", "a1"), other}
	if _, err := arguments(two); !errors.Is(err, safety.ErrCluster) {
		t.Errorf("two clusters: %v", err)
	}
	r.ClusterID = "c2"
	if args, err := arguments(two); err != nil || !slices.Contains(args, "--endpoints=https://10.0.0.2:2379") {
		t.Errorf("%q, %v", args, err)
	}
	if _, err := arguments([]proof.Facts{dead}); !errors.Is(err, safety.ErrCluster) {
		t.Errorf("nobody serves: %v", err)
	}
}

// TestRejoinAwaitsTheKubelet checks that rejoin waits for a machine that is still booting, and for no other one.
func TestRejoinAwaitsTheKubelet(t *testing.T) {
	t.Parallel()
	pod, unit := []topology.Component{{Name: "etcd"}}, []topology.Component{{Name: "kube-apiserver", Unit: "kube-apiserver.service"}}
	for name, tc := range map[string]struct {
		components  []topology.Component
		boots, want time.Duration
		requests    int
	}{
		"it runs":         {pod, 0, 0, 1},
		"it boots":        {pod, 10 * time.Second, 10 * time.Second, 12},
		"it never starts": {pod, time.Hour, bootTime, 32},
		"only units":      {unit, time.Hour, 0, 1},
		"only etcd's":     {nil, time.Hour, 0, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun, requests := time.Now(), 0
			n := &fleettest.Node{Host: "cp3", Answer: func([]string) (any, error) {
				requests++
				r := topology.Report{Kubelet: topology.Kubelet{Running: time.Since(begun) >= tc.boots}}
				r.Manifests.Components = tc.components
				return nodeapi.Status{Report: r}, nil
			}}
			_, err := surveyBooted(t.Context(), fleettest.New(n), n, Request{})
			if took := time.Since(begun); err != nil || took != tc.want || requests != tc.requests {
				t.Errorf("%s: %d requests in %s: %v", name, requests, took, err)
			}
		})
	}
}

// No member joins while any node has --force-new-cluster, also if the user names the cluster.
func TestForced(t *testing.T) {
	t.Parallel()
	var nodes []transport.Node
	for i, name := range []string{"cp1", "cp2", "cp3"} {
		nodes = append(nodes, &fleettest.Node{Host: name, Answer: func([]string) (any, error) { return fleettest.Facts(name, fmt.Sprint("a", i+1)), nil }})
	}
	for _, forced := range []string{"cp1", "cp3"} {
		plane, err := topology.New(topologytest.Situation(t, 3, "cp3 empty, "+forced+" forced"), topology.Choice{})
		kit.Must(t, err)
		_, err = NewPlan(t.Context(), fleettest.New(nodes...), Request{Node: "cp3", ClusterID: "c1", Plane: plane})
		if !errors.Is(err, safety.ErrForced) || !errors.Is(err, safety.ErrNode) {
			t.Errorf("%s: got %v", forced, err)
		}
	}
}

// Only the member itself shows whether its peer URL was updated, because some versions of etcd do not store that in the database.
func TestDefaultPeerURL(t *testing.T) {
	t.Parallel()
	plane, err := topology.New(topologytest.Situation(t, 3, "cp1 restored by hand, cp2 cp3 empty"), topology.Choice{})
	kit.Must(t, err)
	for url, want := range map[string]error{"http://localhost:2380": safety.ErrNode, "https://10.0.0.1:2380": nil} {
		facts := proof.Facts{Node: "cp1", Etcd: proof.Etcd{Members: []proof.Member{{ID: "8e9e", Peers: []string{url}}}}}
		if err := checkPeerURLs(plane, []proof.Facts{facts}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", url, err, want)
		}
	}
}

// The node that rejoins is only asked again if the survey leaves something open.
func TestGather(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*Request)
		asked  bool
	}{
		"its etcd is down": {func(*Request) {}, false},
		"its etcd answers": {func(r *Request) { r.Plane.Node("cp2").Report.Health.Error = "" }, true},
		"no report":        {func(r *Request) { r.Plane.Node("cp2").Report = nil }, true},
		"unfinished run":   {func(r *Request) { r.Plane.Runs = []topology.Run{{Node: "cp2"}} }, true},
		"unknown node":     {func(r *Request) { r.Node = "cp9" }, true},
		"no survey":        {func(r *Request) { r.Plane = nil }, true},
	} {
		plane, err := topology.New(topologytest.Situation(t, 3, "cp2 empty"), topology.Choice{})
		kit.Must(t, err)
		var nodes []transport.Node
		for _, host := range []string{"cp1", "cp2", "cp3"} {
			nodes = append(nodes, &fleettest.Node{Host: plane.Node(host).Host, Answer: func([]string) (any, error) { return fleettest.Facts(host, "a1"), nil }})
		}
		r := Request{Node: "cp2", Plane: plane}
		tc.change(&r)
		facts, err := gather(t.Context(), fleettest.New(nodes...), r)
		kit.Must(t, err)
		for i, asked := range []bool{true, tc.asked, true} {
			if facts[i].Node != fmt.Sprint("cp", i+1) || serves(facts[i]) != asked {
				t.Errorf("%s: the facts of %s are %+v", name, nodes[i].Name(), facts[i])
			}
		}
	}
}

// The estimate grows with the data of the members that serve.
func TestEstimate(t *testing.T) {
	t.Parallel()
	for size, want := range map[int64]time.Duration{5 << 20: 20 * time.Second, 500 << 20: 45 * time.Second} {
		plane := &topology.ControlPlane{Nodes: []topology.Node{
			{State: topology.Serving, Report: &topology.Report{Data: topology.Data{DBSize: size}}},
			{State: topology.Foreign, Report: &topology.Report{Data: topology.Data{DBSize: 8 << 30}}},
		}}
		if got := Estimate(plane); got != want {
			t.Errorf("%d bytes: got %s, want %s", size, got, want)
		}
	}
}
