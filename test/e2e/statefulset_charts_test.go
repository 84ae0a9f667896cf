//go:build e2e

package e2e

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
)

// The work pods use the image of etcd, and get a copy of the program.
func (s *setScene) testOwnImage(t *testing.T) {
	s.image = nil
	s.requireState(t, "healthy")
	saved := s.save(t)
	s.must(t, "ready", setSnapshot, "--accept", "upgrade,machines,store")
	s.must(t, "restore", setSnapshot, "--yes")
	s.requireRestored(t, saved)
	requireText(t, s.must(t, "report").Stdout, "| Revision | ok |")
	s.must(t, "rejoin", etcdset.Pod(1), "--yes", "--ignore-preflight-errors=HealthyMember")
	s.requireAfterwards(t)
}

// The image of etcd has no shell, so the user names another one.
func (s *setScene) testHelperImage(t *testing.T) {
	s.image = nil
	requireText(t, s.try(t, "status").Stderr, "--helper-image IMAGE")
	s.image = []string{"--helper-image", etcdset.Scripts.Image()}
	s.paste(t, s.must(t, "save", setSnapshot).Stdout, " restore "+setSnapshot, " --dry-run")
	s.requireNoWorkPods(t)
}

// The StatefulSet is scaled to one. Its hook removes no member, so the quorum is lost.
func (s *setScene) testScaledDown(t *testing.T) {
	s.Scale(t, 1)
	s.kubectl(t, "wait --timeout 100s --for delete pod/"+etcdset.Pod(1)+" pod/"+etcdset.Pod(2))
	const scale = "scale statefulset etcd --replicas 3"
	requireText(t, s.must(t, "status").Stdout, scale)
	s.kubectl(t, scale)
	s.requireUnchanged(t)
}

// The script of a pod waits forever if its etcd ends at the barrier of a rejoin.
func (s *setScene) testEndlessTrial(t *testing.T) {
	s.startUntil(t, "done stop/pod", "rejoin", etcdset.Pod(1), "--yes", "--ignore-preflight-errors=HealthyMember").Kill()
	s.must(t, "resume") // the pod starts while this command waits for the lock
	s.requireUnchanged(t)
}
