//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// One member of a StatefulSet moves to a worker, and that worker is lost with its disk. The runbook brings the member back.
func TestStatefulSetLosesNode(t *testing.T) {
	l := lab.Up(t, lab.Options{Inhabited: true, Workers: 1})
	l.Host(t, 5*time.Minute, `"$0" kubectl taint node cp1 node-role.kubernetes.io/control-plane-
		"$0" kubectl drain w1 --ignore-daemonsets --delete-emptydir-data --grace-period 1`)
	s := newSetScene(t, etcdset.Prepare(t, l, programs()).Install(t, etcdset.Guide, nil))
	pod := etcdset.Pod(2)
	replaceClaim := func() {
		s.kubectl(t, "delete pvc "+etcdset.Claim(2)+" --wait=false")
		s.kubectl(t, "delete pod --force -l "+workPods)
		s.kubectl(t, "delete pod --force "+pod)
		s.AwaitCrashes(t, 2)
		s.paste(t, s.must(t, "status").Stdout, "rejoin "+pod, " --yes")
		s.requireUnchanged(t)
	}
	s.kubectl(t, "uncordon w1")
	s.kubectl(t, "cordon cp1")
	replaceClaim()
	s.kubectl(t, "uncordon cp1")

	l.PowerOff(t, l.Workers()...)
	s.kubectl(t, "wait pod "+pod+" --for condition=Ready=false --timeout 110s")
	requireText(t, s.must(t, "status").Stdout, "kubelet of w1")
	s.save(t)
	requireCode(t, refused, s.try(t, "restore", setSnapshot, "--yes"))
	replaceClaim()
	s.shape = s.Shape(t)
	s.requireAfterwards(t)
}
