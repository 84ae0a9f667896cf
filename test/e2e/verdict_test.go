//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// TestOneVerdict checks that the commands do not contradict each other, or their own earlier runs.
func TestOneVerdict(t *testing.T) {
	r := newActor(t, lab.Options{Systemd: true})
	n := r.node
	onWorkstation := func(t *testing.T, command string) string {
		t.Helper()
		return unwrapped(r.work.Run(t, append([]string{plugin, command}, r.work.SSH()...)...).Stdout)
	}

	step(t, "status lists the omitted checks", func(t *testing.T) {
		r.requireNothingLeft(t)
		requireText(t, onWorkstation(t, "status"), "HEALTHY: ", "Not checked: Admission; see check")
		requireText(t, unwrapped(r.run(t, "status").Stdout), "HEALTHY: ", "Admission; see node check")
	})
	step(t, "only a check fails", func(t *testing.T) {
		const parked = "/etc/kubernetes/etcd-restore"
		n.Shell(t, `mkdir -p "$1"; touch "$1/etcd.yaml"`, parked)
		requireText(t, onWorkstation(t, "status"), "DEGRADED: ", "the check Leftovers fails", parked)
		requireText(t, onWorkstation(t, "check"), "degraded: ", parked)
		requireText(t, unwrapped(r.act(t, " --yes").Stdout), "DEGRADED: ", parked)
		requireText(t, unwrapped(r.run(t, "status").Stdout), "DEGRADED: ", parked)
		n.Must(t, "rm", "-r", parked)
	})
	step(t, "a start that has failed is not offered again", func(t *testing.T) {
		const dropIn, flags = "/etc/systemd/system/kubelet.service.d/99-broken.conf", " --yes --accept restart,reconfigure"
		n.Shell(t, `mkdir -p "${1%/*}"; printf '[Service]\nRestart=no\nExecStartPre=/bin/false\n' >"$1"
			systemctl daemon-reload; systemctl restart kubelet || true`, dropIn)
		requireText(t, r.act(t, flags).Stderr, "cp1: start kubelet.service")

		again := r.act(t, flags)
		requireText(t, unwrapped(again.Stdout), "it has not helped", "systemctl restart kubelet")
		requireEqual(t, "a second start", false, strings.Contains(again.Stderr, "cp1: start kubelet.service"))

		n.Shell(t, `rm "$1"; systemctl daemon-reload`, dropIn)
		requireRecovered(t, r.act(t, flags))
	})
}
