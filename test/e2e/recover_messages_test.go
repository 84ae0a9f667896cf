//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// TestKnownMessages lets the real programs log their errors, and runs the printed commands.
func TestKnownMessages(t *testing.T) {
	r := newActor(t, lab.Options{Systemd: true})
	n := r.node

	// follow waits until recover names a cause, and runs the commands that it prints for the node. byHand replaces an editor.
	follow := func(t *testing.T, cause, byHand string) {
		t.Helper()
		for _, command := range r.awaitDiagnosis(t, cause) {
			switch command = strings.TrimSpace(command); {
			case strings.HasPrefix(command, "# "):
				n.Shell(t, byHand)
			case strings.HasPrefix(command, "ssh ") && !strings.Contains(command, " vi "):
				t.Log(command, r.work.Run(t, "bash", "-c", command))
			}
		}
		r.requireNothingLeft(t)
	}

	step(t, "a flag of the kubelet", func(t *testing.T) {
		const flags = "/var/lib/kubelet/kubeadm-flags.env"
		n.Shell(t, `sed -i 's/="/="--gone=1 /' "$1"; systemctl restart kubelet`, flags)
		follow(t, "its version has no flag --gone", "sed -i 's/--gone=1 //' "+flags)
	})
	step(t, "a checkpoint of the kubelet", func(t *testing.T) {
		n.Shell(t, "systemctl stop kubelet; echo damaged >/var/lib/kubelet/cpu_manager_state; systemctl start kubelet")
		follow(t, "its checkpoint /var/lib/kubelet/cpu_manager_state is damaged", "false")
	})
	step(t, "a file of a running component is gone", func(t *testing.T) {
		n.Must(t, "mv", pki+"/sa.pub", "/root")
		requireText(t, r.work.Run(t, append([]string{plugin, "check"}, r.work.SSH()...)...).Stdout, "NextStart")
		follow(t, "kube-apiserver cannot start again", "mv /root/sa.pub "+pki)
	})
	step(t, "encryption without identity", func(t *testing.T) {
		const keys = pki + "/providers.yaml"
		const config = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc: {keys: [{name: one, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}
`
		r.kubectl(t, "create", "secret", "generic", "old", "--from-literal=a=b")
		n.Write(t, keys, []byte(config), 0o600)
		n.Shell(t, `sed "s,^    - kube-apiserver$,&\n    - --encryption-provider-config=$1," "$2" >/root/new; mv /root/new "$2"`,
			keys, "/etc/kubernetes/manifests/kube-apiserver.yaml")
		follow(t, "lacks the provider identity", "echo '  - identity: {}' >>"+keys)
	})
	step(t, "two records of one name", func(t *testing.T) {
		// Each new sandbox of a pod has the next attempt in its name.
		n.Shell(t, `crictl stopp $(crictl pods -q --name kube-scheduler)
			timeout 120 sh -c 'until [ $(crictl pods -q --name kube-scheduler | wc -l) -ge 2 ]; do sleep 0.2; done'
			systemctl stop kubelet containerd
			sed -i -E 's/("Name":"kube-scheduler-cp1_kube-system_[0-9a-f]+_)[0-9]"/\10"/g' /var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db
			systemctl start --no-block containerd kubelet`)
		follow(t, "two of its records have the same name", "false")
	})
}
