//go:build e2e

package e2e

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// etcd and the API server have been in crash loops for minutes, and the kubelet was restarted. Then the
// kubelet neither stops pods whose manifests are removed nor starts pods with edited manifests.
func TestCrashLoop(t *testing.T) {
	s := setUp(t, lab.Options{})
	s.save(t)
	s.node.LoseData(t, 4) // back-off of 10 + 20 + 40 s
	s.node.RestartKubelet(t)
	requireCode(t, done, s.run(t, restore()...))
	s.requireRestored(t)
}
