package node_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// TestRoleWithoutManifests checks that a host that only runs etcd has the same role after its manifest was moved away, by a
// restore or by hand.
func TestRoleWithoutManifests(t *testing.T) {
	t.Parallel()
	n := nodetest.New(t)
	look := func() *node.Facts {
		return node.Look(t.Context(), node.Config{Root: n.Node, Timeout: 50 * time.Millisecond})
	}
	if f := look(); f.Layout.Name != layout.Worker {
		t.Errorf("a kubelet alone: %+v", f.Layout)
	}
	n.Write(t, "/etc/kubernetes/pki/etcd/server.crt", "")
	if got, want := look().Role(), (layout.Role{Etcd: true}); got != want {
		t.Errorf("by hand: got %+v, want %+v", got, want)
	}
	for component, want := range map[string]layout.Role{"etcd": {Etcd: true}, "kube-apiserver": {APIServer: true}} {
		run := journal.Summary{Name: "20261126T115500Z-4f2a9c", Plan: []byte(`{"node": {"manifests": [{"component": "` + component + `"}]}}`)}
		f := &node.Facts{Runs: node.Runs{Runs: []journal.Summary{run}}}
		if got := f.Role(); got != want {
			t.Errorf("a restore has moved %s: got %+v, want %+v", component, got, want)
		}
		f.Runs.Runs[0].State.Outcome = journal.Complete
		if got, want := f.Role(), (layout.Role{Etcd: true, APIServer: true}); got != want {
			t.Errorf("after the restore: got %+v, want %+v", got, want)
		}
	}
}

// A missing etcd belongs to the role of a host, unless its API server only uses etcds on other hosts.
func TestRole(t *testing.T) {
	t.Parallel()
	both, etcd, server := layout.Role{Etcd: true, APIServer: true}, layout.Role{Etcd: true}, layout.Role{APIServer: true}
	const manifests = "/etc/kubernetes/manifests/"
	for name, tc := range map[string]struct {
		servers string // of the API server
		missing string // manifests, separated by spaces
		want    layout.Role
	}{
		"kubeadm":                           {"https://127.0.0.1:2379", "", both},
		"etcd's manifest was deleted":       {"https://127.0.0.1:2379", "etcd", both},
		"the same, by advertised address":   {"https://10.0.0.11:2379,https://10.0.0.12:2379", "etcd", both},
		"etcd on other hosts":               {"https://10.0.0.21:2379,https://10.0.0.22:2379", "etcd", server},
		"unknown etcds":                     {"", "etcd", both},
		"no API server":                     {"", "kube-apiserver kube-controller-manager kube-scheduler", etcd},
		"nothing":                           {"", "etcd kube-apiserver kube-controller-manager kube-scheduler", both},
		"all members, and one of them here": {"https://10.0.0.21:2379,https://10.0.0.11:2379", "", both},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := nodetest.New(t)
			n.WriteEtcd(t, nodetest.EtcdFlags{Name: "cp1", PeerURL: "https://10.0.0.11:2380", ClientURL: "https://10.0.0.11:2379", InitialCluster: "cp1=https://10.0.0.11:2380"})
			file := n.Path(manifests + "kube-apiserver.yaml")
			text, err := os.ReadFile(file)
			kit.Must(t, err)
			flags := "    - kube-apiserver\n    - --advertise-address=10.0.0.11\n"
			if tc.servers != "" {
				flags += "    - --etcd-servers=" + tc.servers + "\n"
			}
			n.Write(t, manifests+"kube-apiserver.yaml", strings.Replace(string(text), "    - kube-apiserver\n", flags, 1))
			for _, component := range strings.Fields(tc.missing) {
				kit.Must(t, os.Remove(n.Path(manifests+component+".yaml")))
			}
			cfg := node.Config{Root: n.Node, Timeout: 50 * time.Millisecond}
			if got, alone := node.Look(t.Context(), cfg).Role(), node.LookRole(t.Context(), cfg); got != tc.want || alone != tc.want {
				t.Errorf("got %+v and %+v, want %+v", got, alone, tc.want)
			}
		})
	}
}

// An etcd that somebody has started by hand does not make a workstation a control-plane node.
func TestPlaneless(t *testing.T) {
	t.Parallel()
	for l, want := range map[layout.Layout]bool{
		{Name: layout.Kubeadm}:                                 false,
		{Name: layout.Services}:                                false,
		{Name: layout.None}:                                    false,
		{Name: layout.EtcdOnly}:                                true,
		{Name: layout.Worker}:                                  true,
		{Name: layout.Unknown, Sign: "process etcd"}:           true,
		{Name: layout.Unknown, Sign: "process kube-apiserver"}: false,
	} {
		if got := (&node.Facts{Layout: l}).Planeless(); got != want {
			t.Errorf("%+v: got %v", l, got)
		}
	}
}
