//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestAdviceOnOneNode follows status after a restore by hand that only restarts etcd, and with what other recoveries by hand leave
// in the manifest. Then it delays each sync of etcd.
func TestAdviceOnOneNode(t *testing.T) {
	s := setUp(t, lab.Options{Systemd: true})
	s.informer.Close() // the revision is about to go back
	r := &reader{scene: s, work: s.Workstation(t, map[string]string{plugin: programs()[plugin]})}
	await := func(command, text string) (output string) {
		s.eventually(t, func(context.Context) error {
			output = r.work.Run(t, append([]string{plugin, command, "-o", "json"}, r.work.SSH()...)...).Stdout
			if !strings.Contains(output, text) {
				return fmt.Errorf("the output of %s lacks %q:\n%s", command, text, output)
			}
			return nil
		})
		return output
	}

	s.node.Snapshot(t, snapshot)
	for i := range 100 {
		kit.Must(t, s.objects.Set(t.Context(), fmt.Sprint("later-", i), "new"))
	}
	s.node.Shell(t, fmt.Sprintf(`etcdutl snapshot restore %s --data-dir /var/lib/new --name cp1 --initial-cluster cp1=%[2]s --initial-advertise-peer-urls %[2]s
		systemctl stop kubelet; crictl stop -t 0 $(crictl ps -q --name '^etcd$')
		rm -r /var/lib/etcd; mv /var/lib/new /var/lib/etcd; systemctl start kubelet`, snapshot, "https://"+net.JoinHostPort(s.node.Address(t), "2380")))
	await("status", "restart it and its clients")
	if output := await("check", "cp1: its cache"); strings.Contains(output, "journalctl -u kubelet") {
		t.Errorf("check blames the kubelet:\n%s", output)
	}
	r.follow(t, 1)
	if strings.Contains(s.kubectl(t, "get", "--raw", "/api/v1/configmaps?resourceVersion=0"), "later-") {
		t.Error("the cache still has the lost objects")
	}

	const force = "    - --force-new-cluster\n"
	s.node.Shell(t, `systemctl stop kubelet; crictl stop -t 0 $(crictl ps -q --name '^etcd$'); cp -a /var/lib/etcd /var/lib/etcd-by-hand`)
	s.node.EditManifest(t, "etcd.yaml", strings.NewReplacer("path: /var/lib/etcd\n", "path: /var/lib/etcd-by-hand\n", "    - etcd\n", "    - etcd\n"+force).Replace)
	s.node.Must(t, "systemctl", "start", "kubelet")
	requireText(t, await("status", "may start etcd on its former data in /var/lib/etcd,"), `"state": "degraded"`, "Remove --force-new-cluster")
	requireText(t, await("check", "/var/lib/etcd contains older data"), "--force-new-cluster")
	r.follow(t, 1)
	requireText(t, s.kubectl(t, "-n", "kube-system", "get", "configmap", "kubeadm-config", "-o", "yaml"), "dataDir: /var/lib/etcd-by-hand")

	s.node.Shell(t, `systemd-run --unit slow strace -f -o /dev/null -e trace=fdatasync -e inject=fdatasync:delay_exit=500ms -p "$(pgrep -x etcd)"`)
	defer s.node.Must(t, "systemctl", "stop", "slow")
	requireText(t, await("status", "The disk of cp1 is slow"), "A restore does not help")
	requireText(t, await("recover", `"outcome"`), `"remedies": []`)
}
