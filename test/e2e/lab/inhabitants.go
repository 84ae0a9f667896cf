package lab

import (
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Registry stops or starts the only registry that the nodes ask. It runs from the start in an inhabited cluster.
func (l *Lab) Registry(t etcdtest.T, stopOrStart string) {
	t.Helper()
	l.lab(t, limit, "registry", stopOrStart)
}

// Balancer stops or starts the load balancer of the API servers. PowerOn starts it, too.
func (l *Lab) Balancer(t etcdtest.T, stopOrStart string) {
	t.Helper()
	l.lab(t, time.Minute, "balancer", stopOrStart)
}

// Manage writes the manifests, the units and kubeadm-config of an inhabited cluster again, from the files with which
// the cluster was created. It does not wait for the result.
func (l *Lab) Manage(t etcdtest.T) {
	t.Helper()
	l.lab(t, limit, "manage")
}

// UpgradeRecords runs helm upgrade for the application of an inhabited cluster, and waits until its new pods are ready.
func (l *Lab) UpgradeRecords(t etcdtest.T, notice string) {
	t.Helper()
	chart := filepath.Join(filepath.Dir(l.script), "inhabitants", "chart")
	l.lab(t, 2*limit, "helm", "upgrade", "records", chart, "--namespace=records", "--set=notice="+notice, "--wait", "--timeout="+limit.String())
}

// Applied returns the directory that the reconciler of an inhabited cluster applies.
func (l *Lab) Applied() string { return filepath.Join(l.dir, "applied") }
