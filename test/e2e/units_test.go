//go:build e2e

package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// If systemd runs etcd, like in clusters of kubespray, a restore survives a power failure, and works while etcd is
// stopped. The unit and its environment do not change. TestLayoutsUnits runs the commands of a workstation.
func TestUnits(t *testing.T) { testUnits(t, lab.Options{Units: true}) }

// TestAllUnits is like TestUnits, but systemd runs all components of the control plane.
func TestAllUnits(t *testing.T) { testUnits(t, lab.Options{AllUnits: true}, "pods", "ssh") }

// TestUnitsInDocker is like TestUnits, but the unit starts etcd in a container.
func TestUnitsInDocker(t *testing.T) { testUnits(t, lab.Options{Docker: true}, "pods", "ssh") }

// testUnits first restores the cluster from a workstation, once with each of the connections "pods" and "ssh" that are given.
func testUnits(t *testing.T, o lab.Options, connections ...string) {
	s := setUp(t, o)
	work := s.Workstation(t, programs())
	files := func() string {
		return s.node.Shell(t, "cat /etc/etcd.env /etc/systemd/system/*.service; ls -R /etc/systemd/system; systemctl is-enabled etcd")
	}
	unit := files()
	for _, name := range connections {
		connection := map[string][]string{"ssh": work.SSH()}[name]
		t.Run(name, func(t *testing.T) {
			runPlugin := func(words ...string) string {
				return work.Must(t, append(append([]string{plugin}, words...), connection...)...).Stdout
			}
			s.saveWith(t, func() { runPlugin("save", name+".db") })
			runPlugin("restore", name+".db", "--yes")
			s.requireRestored(t)
			if output := runPlugin("status"); !strings.Contains(output, "HEALTHY: ") {
				t.Errorf("%s", output)
			}
			runPlugin("check")
			runPlugin("report")
			runPlugin("prune", "--yes")
			s.requireManifests(t)
			requireEqual(t, "the unit", unit, files())
		})
	}

	s.save(t)
	t.Run("power is cut", func(t *testing.T) { // neither the old nor the new etcd may start after the reboot
		for _, line := range []string{"done:stop/manifests", "intent:start/etcd"} {
			s.node.PowerOffAt(t, line, node(restore()...)...)
			s.node.PowerOn(t)
			if state := strings.TrimSpace(s.node.Run(t, "systemctl", "is-active", "etcd").Stdout); state != "inactive" {
				t.Errorf("%s: the state after a reboot is %s", line, state)
			}
			requireCode(t, done, s.run(t, "rollback"))
			s.requireOld(t)
			requireEqual(t, "the unit", unit, files())
		}
	})
	t.Run("dead", func(t *testing.T) {
		s.node.Must(t, "systemctl", "stop", "etcd")
		r := s.run(t, "save", "/root/dead.db", "--tail", "include", "-o", "json")
		requireCode(t, done, r)
		var dead saved
		kit.Must(t, json.Unmarshal([]byte(r.Stdout), &dead))
		if dead.From != "data-dir" || !dead.Kubernetes {
			t.Errorf("%+v", dead)
		}
		now, err := status(t.Context(), s.node)
		if err != nil || now.Verdict.State != "down" || !strings.Contains(strings.Join(now.Verdict.Next, "\n"), "recover --local") {
			t.Errorf("%v, %+v", err, now.Verdict)
		}
		requireCode(t, done, s.run(t, restore()...))
		s.requireRestored(t)
		requireEqual(t, "the unit", unit, files())
	})
	t.Run("archive", func(t *testing.T) {
		s.node.Must(t, "mkdir", "-p", "/var/lib/archive")
		work.Must(t, plugin, "archive", "install", "/var/lib/archive", "--unencrypted")
		s.node.Must(t, snapshotx, "verify", "/var/lib/archive")
	})
}
