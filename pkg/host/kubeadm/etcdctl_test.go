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
