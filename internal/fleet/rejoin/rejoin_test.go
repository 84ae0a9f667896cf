package rejoin

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/nodeapi"
	"github.com/etcd-restore/etcd-restore/internal/settings"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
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
	dead := proof.Facts{Node: "cp4", Etcd: proof.Etcd{Error: "refused"}}
	args, err := arguments([]proof.Facts{dead, fleettest.Facts("cp1", "a1"), fleettest.Facts("cp2", "a2")})
	want := "node rejoin --endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379 --cluster-id=c1 --sync-timeout=1m0s --others-data-dir=/var/lib/etcd --yes"
	if err != nil || strings.Join(args, " ") != want {
		t.Errorf("%q, %v", args, err)
	}
	other := fleettest.Facts("cp2", "a2")
	other.Etcd.ClusterID = "c2"
	two := []proof.Facts{fleettest.Facts("cp1", "a1"), other}
	if _, err := arguments(two); !errors.Is(err, noderejoin.ErrCluster) {
		t.Errorf("two clusters: %v", err)
	}
	r.ClusterID = "c2"
	if args, err := arguments(two); err != nil || !slices.Contains(args, "--endpoints=https://10.0.0.2:2379") {
		t.Errorf("%q, %v", args, err)
	}
	if _, err := arguments([]proof.Facts{dead}); !errors.Is(err, noderejoin.ErrCluster) {
		t.Errorf("nobody serves: %v", err)
	}
}

// TestRejoinAwaitsTheKubelet checks that rejoin waits for a machine that is still booting.
func TestRejoinAwaitsTheKubelet(t *testing.T) {
	t.Parallel()
	for boots, want := range map[time.Duration]time.Duration{0: 0, 10 * time.Second: 10 * time.Second, time.Hour: bootTime} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			n := &fleettest.Node{Host: "cp3", Answer: func([]string) (any, error) {
				return nodeapi.Status{Report: topology.Report{Kubelet: topology.Kubelet{Running: time.Since(begun) >= boots}}}, nil
			}}
			awaitKubelet(t.Context(), fleettest.New(), n)
			if took := time.Since(begun); took != want {
				t.Errorf("the kubelet starts after %s, and it waited %s", boots, took)
			}
		})
	}
}
