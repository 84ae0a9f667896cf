//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// Like most nodes of users, this node runs systemd. A detached job is a systemd unit there, and the plugin
// restarts the kubelet through systemd.
func TestSystemd(t *testing.T) {
	s := setUp(t, lab.Options{Systemd: true})
	work := s.Workstation(t, map[string]string{plugin: programs()[plugin]})
	run := append([]string{plugin, "restore", work.Path(fromCP1), "--yes"}, work.SSH()...)

	t.Run("the workstation and its login are killed", func(t *testing.T) {
		s.save(t)
		work.Copy(t, s.node, snapshot, fromCP1)
		p := work.Start(t, run...)
		s.reached(t, s.node, "intent", "stop/containers")
		if units := s.node.Must(t, "systemctl", "list-units", "--plain", "--no-legend", "etcd-restore-*"); strings.Count(units, " running ") != 1 {
			t.Errorf("the run is not a separate unit:\n%s", units)
		}
		p.Kill()
		// Simulate the end of a session with KillUserProcesses=yes.
		s.node.Must(t, "systemctl", "kill", "--signal=KILL", "ssh")
		s.requireRestored(t)
		s.requireMoved(t)
		s.requireFinished(t, "complete")
	})
	t.Run("the kubelet has started without an API server", func(t *testing.T) {
		s.save(t)
		work.Copy(t, s.node, snapshot, fromCP1)
		s.node.LoseData(t, 1)
		s.node.RestartKubelet(t)
		s.node.Must(t, "touch", "/var/lib/kubelet/config.yaml") // only a necessary restart remains
		before := s.invocation(t)
		requireCode(t, done, work.Run(t, run...))
		if s.invocation(t) == before {
			t.Error("the kubelet was not restarted, so this test is meaningless")
		}
		s.requireRestored(t)
	})
}

// invocation returns an ID that changes with every start of the kubelet.
func (s *scene) invocation(t *testing.T) string {
	t.Helper()
	return s.node.Must(t, "systemctl", "show", "--property=InvocationID", "kubelet")
}
