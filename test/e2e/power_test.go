//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// After a power failure in the middle of a phase, resume completes the restore.
func TestPowerLoss(t *testing.T) {
	s := setUp(t, lab.Options{})
	for _, line := range []string{"intent:stage/halt", "done:stage/halt", "done:stop/", "done:cutover/", "intent:start/", "done:start/"} {
		command := restore()
		if strings.HasSuffix(line, "stage/halt") {
			command = stoppingFirst()
		}
		ok := t.Run(line, func(t *testing.T) {
			s.save(t)
			s.node.PowerOffAt(t, line, node(command...)...)
			s.node.PowerOn(t)
			s.resume(t)
		})
		if !ok {
			return
		}
	}
}
