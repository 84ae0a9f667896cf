//go:build e2e

package e2e

import (
	"context"
	"errors"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// noChroot is a policy that only admits confined helper pods.
const noChroot = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-chroot}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  validations:
  - expression: "object.spec.containers.all(c, !('SYS_CHROOT' in c.?securityContext.?capabilities.?add.orValue([])))"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-chroot}
spec: {policyName: no-chroot, validationActions: [Deny]}
`

// A helper pod follows symbolic links to another disk, like ssh. A confined one claims nothing about their targets.
func TestPodFollowsLinks(t *testing.T) {
	s := setUp(t, lab.Options{Systemd: true})
	s.node.PowerOff(t)
	for _, dir := range []string{"/var/lib/etcd", "/var/lib/kubelet/pki"} {
		target := "/opt/other-" + path.Base(dir)
		kit.Must(t, os.Rename(s.node.Disk(dir), s.node.Disk(target)), os.Symlink(target, s.node.Disk(dir)))
	}
	s.node.PowerOn(t)
	s.wait(t, 2*time.Minute)
	work := s.Workstation(t, programs())
	s.saveWith(t, func() { work.Must(t, plugin, "save", "whole.db") })

	step(t, "confined", func(t *testing.T) {
		s.node.Write(t, "/root/policy.yaml", []byte(noChroot), 0o600)
		s.kubectl(t, "create", "-f", "/root/policy.yaml")
		var status string
		s.eventually(t, func(context.Context) error { // a new policy needs a moment
			status = unwrapped(work.Must(t, plugin, "status").Stdout)
			if !strings.Contains(status, "not visible in a confined helper pod") {
				return errors.New(status)
			}
			return nil
		})
		if !strings.Contains(status, "UNKNOWN") || strings.Contains(status, "data loss") {
			t.Errorf("status reports problems that the node does not have: %s", status)
		}

		work.Must(t, plugin, "save", "confined.db")
		r := work.Run(t, plugin, "plan", "whole.db")
		requireCode(t, refused, r)
		requireText(t, r.Stderr, "/var/lib/etcd is not visible", "--ssh root@cp1")
		s.kubectl(t, "delete", "-f", "/root/policy.yaml")
	})

	step(t, "whole node", func(t *testing.T) {
		s.eventually(t, func(context.Context) error {
			if r := work.Run(t, plugin, "plan", "whole.db"); r.Code != done {
				return errors.New(r.Stderr)
			}
			return nil
		})
		work.Must(t, plugin, "restore", "whole.db", "--yes")
		s.requireRestored(t)
		requireText(t, work.Must(t, plugin, "status").Stdout, "HEALTHY")
	})
}
