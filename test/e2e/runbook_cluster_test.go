//go:build e2e

package e2e

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// partOfKubernetes matches the names of Kubernetes' components, but not the released names of steps such as
// start/control-plane.
var partOfKubernetes = regexp.MustCompile(`(?i)\bAPI\b|control plane|kubelet|kubeadm|kubeconfig|controller`)

// TestWithoutKubernetes follows the runbooks for three members that systemd runs, without a kubelet, an API server or
// a kubeconfig. No command may mention a part of Kubernetes there.
func TestWithoutKubernetes(t *testing.T) {
	t.Parallel()
	cluster := upWithoutKubernetes(t, 3)
	hosts, work := cluster.EtcdHosts(), cluster.Workstation(t, programs())
	kit.Must(t, os.Remove(work.Path(".kube/config")))
	connection := work.SSH(hosts...)
	hosts[0].Must(t, lab.Etcdctl("put", "/shop/kept", "new")...)
	shell := func(t etcdtest.T, script string, _ ...string) string {
		return shellOf(work)(t, "unset KUBECONFIG\n"+script)
	}
	nodes := "NODES='" + strings.Join(connection, " ") + "'"
	follow := func(t *testing.T, page string, names ...string) {
		t.Helper()
		output := pasteSteps(t, shell, page, 1, 99, names...)
		if found := partOfKubernetes.FindAllString(output, -1); found != nil {
			t.Errorf("the output of %s mentions %q", page, found)
		}
		for _, host := range hosts {
			keyData{host}.requireChanged(t)
		}
	}
	t.Run("one member", func(t *testing.T) {
		hosts[2].SpoilData(t)
		awaitStatus(t, work, connection, "rejoin "+hosts[2].Name)
		follow(t, "one-member.md", nodes, "NODE="+hosts[2].Name)
	})
	t.Run("quorum lost", func(t *testing.T) {
		hosts[1].SpoilData(t)
		hosts[2].SpoilData(t)
		awaitStatus(t, work, connection, "quorum")
		follow(t, quorumLost, nodes, "SNAPSHOT=salvaged.db", "OPTIONS=", "EXCLUDE=", "DESTROYED=")
	})
}

// upWithoutKubernetes starts an empty etcd with this number of members, each in a systemd unit on its own host. The
// lab always creates a control-plane node, so the function switches it off, and starts etcd again without data.
func upWithoutKubernetes(t *testing.T, members int) *lab.Lab {
	t.Helper()
	o := lab.Options{EtcdHosts: members, Units: true, Programs: programs()}
	takeRoom(t, o)
	cluster := lab.Up(t, o)
	cluster.Node(1).PowerOff(t)
	for _, host := range cluster.EtcdHosts() {
		host.Shell(t, `systemctl stop etcd; rm -rf "$1" "$1"-*`, cluster.DataDir())
	}
	for _, host := range cluster.EtcdHosts() {
		host.Must(t, "systemctl", "start", "--no-block", "etcd") // a member is only ready with a quorum
	}
	for _, host := range cluster.EtcdHosts() {
		host.Must(t, "systemctl", "start", "etcd")
	}
	return cluster
}

// shellOf returns a shell on the workstation for pasteSteps. The workstation has no kubectl.
func shellOf(work *lab.Workstation) func(etcdtest.T, string, ...string) string {
	return func(t etcdtest.T, script string, _ ...string) string {
		r := work.Shell(t, strings.ReplaceAll(script, "kubectl etcd-restore", plugin))
		return r.Stderr + r.Stdout
	}
}

// awaitStatus waits until the output of status contains a text, and returns that output.
func awaitStatus(t *testing.T, work *lab.Workstation, connection []string, text string) (status string) {
	t.Helper()
	kit.Must(t, lab.Eventually(t.Context(), 2*time.Minute, func(context.Context) error {
		if status = work.Run(t, append([]string{plugin, "status"}, connection...)...).Stdout; !strings.Contains(unwrapped(status), text) {
			return errors.New(status)
		}
		return nil
	}))
	return status
}
