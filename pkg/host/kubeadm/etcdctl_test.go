package kubeadm_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// TestEtcdctlWaits checks that only slow commands have a long timeout: without a quorum, the others would wait
// for it in vain.
func TestEtcdctlWaits(t *testing.T) {
	t.Parallel()
	for args, waits := range map[string]bool{
		"defrag --cluster": true, "compact --physical 7": true, "compaction 7": true,
		"alarm disarm": false, "member remove a1": false,
	} {
		command := kubeadm.Etcdctl(args)
		if !strings.HasSuffix(command, " "+args) || strings.Contains(command, "--command-timeout 1h") != waits {
			t.Errorf("%s: %s", args, command)
		}
	}
}

// The released function has no node, so it uses kubeadm's paths.
func TestNewKubeletClientHasDefaults(t *testing.T) {
	t.Parallel()
	for cert, edits := range map[string]bool{"/etc/kubernetes/kubelet.conf": true, "/var/lib/kubelet/pki/kubelet-client-current.pem": false} {
		command := kubeadm.NewKubeletClient("system:node:cp1", cert)
		if !strings.Contains(command, "/var/lib/kubelet/pki/kubelet-client-current.pem") || strings.Contains(command, "kubelet.conf") != edits {
			t.Errorf("for %s: %s", cert, command)
		}
	}
}
