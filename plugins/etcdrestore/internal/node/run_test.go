package node

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// The report of a host without etcd says nothing about data.
func TestWordsWithoutEtcd(t *testing.T) {
	for _, outcome := range []journal.Outcome{journal.Complete, journal.RolledBack} {
		r := workReport{Run: "20261126T120000Z-4f2a", Outcome: string(outcome), Member: "cp1", ClusterID: "cdf818194e3a8c32", Revision: 12}
		if words := r.Words(); strings.Contains(words, "data") || strings.Contains(words, "member") {
			t.Errorf("%s:\n%s", outcome, words)
		}
		r.DataDir, r.OldDataDir = "/var/lib/etcd-new", "/var/lib/etcd"
		if words := r.Words(); !strings.Contains(words, "/var/lib/etcd-new") {
			t.Errorf("%s with etcd:\n%s", outcome, words)
		}
	}
}

// The report only suggests kubectl if Kubernetes uses the etcd, and only where kubectl finds a kubeconfig.
func TestWordsWithKubectl(t *testing.T) {
	ofKubernetes := &noderestore.Plan{Decision: noderestore.Decision{Snapshot: noderestore.Snapshot{Kubernetes: "v1.37.0"}}}
	for want, r := range map[string]workReport{
		"kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes": {Ready: time.Unix(1, 0), plan: ofKubernetes},
		"kubectl get nodes  # on your workstation":                  {plan: ofKubernetes},
		"": {plan: &noderestore.Plan{}},
	} {
		if got := regexp.MustCompile(`kubectl.* get nodes.*`).FindString(r.Words()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
