//go:build e2e

package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// setRecord is the ConfigMap with the journal of the last run.
const setRecord = etcdset.Name + "-etcd-restore"

// Lines of the journal, as the key "step" of the ConfigMap shows them.
const (
	setStaged    = "done stage/data"
	setStopping  = "intent stop/pods"
	setStopped   = "done stop/pods"
	setAside     = "done cutover/old-data"
	setCommitted = "intent cutover/new-data"
	setStarting  = "intent start/pods"
)

// record returns the keys of the ConfigMap.
func (s *setScene) record(t *testing.T) map[string]string {
	t.Helper()
	record, err := s.Kube.CoreV1().ConfigMaps(s.Namespace).Get(t.Context(), setRecord, metav1.GetOptions{})
	kit.Must(t, err)
	return record.Data
}

// runUntil starts a restore of the snapshot, and returns when it has recorded a line. The restore continues meanwhile.
func (s *setScene) runUntil(t *testing.T, line string) *lab.Process {
	t.Helper()
	return s.startUntil(t, line, "restore", setSnapshot, "--yes")
}

// startUntil is like runUntil, for any command.
func (s *setScene) startUntil(t *testing.T, line string, args ...string) *lab.Process {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	changes, err := s.Kube.CoreV1().ConfigMaps(s.Namespace).Watch(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + setRecord})
	kit.Must(t, err)
	p := s.start(t, args...)
	go func() {
		p.AwaitEnd()
		cancel()
	}()
	for change := range changes.ResultChan() {
		if record, is := change.Object.(*corev1.ConfigMap); is && record.Data["step"] == line {
			return p
		}
	}
	t.Fatalf("the run has not recorded %q\n%s", line, p.Said())
	return nil
}

// killAt kills the workstation after a line of the journal.
func (s *setScene) killAt(t *testing.T, line string) {
	t.Helper()
	s.runUntil(t, line).Kill()
	t.Logf("killed after %q; the last line is %q", line, s.record(t)["step"])
}

// The workstation is killed in each phase, and resume finishes the restore.
func (s *setScene) testResume(t *testing.T) {
	saved := s.save(t)
	for _, line := range []string{setStaged, setStopping, setAside, setCommitted, setStarting} {
		s.killAt(t, line)
		if line == setAside {
			s.requireState(t, "unfinished")
			requireCode(t, refused, s.try(t, "restore", setSnapshot, "--yes"))
		}
		s.must(t, "resume")
		requireEqual(t, "the last line", "finished complete", s.record(t)["step"])
		s.requireRestored(t, saved)
	}
	s.requireAfterwards(t)
}

// The workstation is killed in each phase. Before the commit, rollback brings the old cluster back. Later, it refuses.
func (s *setScene) testRollback(t *testing.T) {
	saved := s.save(t)
	for _, line := range []string{"intent stage/data", setStopping, "intent cutover/old-data", setAside, setCommitted} {
		s.killAt(t, line)
		s.rollBack(t, saved)
	}
	s.requireAfterwards(t)
}

// The preStop hooks have removed members from the old cluster, so its data directories do not form a cluster of three.
func (s *setScene) testResumeAfterHook(t *testing.T) {
	saved := s.save(t)
	s.killAt(t, setStopped)
	requireCode(t, refused, s.try(t, "rollback"))
	s.must(t, "resume")
	s.requireRestored(t, saved)
	s.requireAfterwards(t)
}

// rollBack rolls an unfinished restore of a state back. If the run has reached its commit, it has to be resumed instead.
func (s *setScene) rollBack(t *testing.T, saved etcdset.Mark) {
	t.Helper()
	if !strings.Contains(s.record(t)["journal.jsonl"], `"event":"committed"`) {
		s.must(t, "rollback")
		requireEqual(t, "the last line", "finished rolled back", s.record(t)["step"])
		s.requireUnchanged(t)
		return
	}
	requireCode(t, refused, s.try(t, "rollback"))
	s.must(t, "resume")
	s.requireRestored(t, saved)
}

// A work pod is deleted in each phase that has work pods.
func (s *setScene) testWorkPodKilled(t *testing.T) {
	saved := s.save(t)
	pods := s.Kube.CoreV1().Pods(s.Namespace)
	for _, line := range []string{"intent stage/data", setStopping, setAside, setCommitted} {
		s.requireNoWorkPods(t)
		p := s.runUntil(t, line)
		list, err := pods.List(t.Context(), metav1.ListOptions{LabelSelector: workPods})
		if kit.Must(t, err); len(list.Items) == 0 {
			t.Fatalf("no work pod after %q", line)
		}
		kit.Must(t, pods.Delete(t.Context(), list.Items[0].Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
		switch r := s.await(t, p, "run, with a work pod killed after "+line); r.Code {
		case rolledBack:
			s.requireUnchanged(t)
		case stuck:
			s.must(t, "resume")
			s.requireRestored(t, saved)
		default:
			requireCode(t, done, r)
			s.requireRestored(t, saved)
		}
	}
	s.requireAfterwards(t)
}

// A reconciler restores the replicas while the pods stop, and while the data is exchanged. The scripts of the pods would delete
// the data of a member that differs from its peers.
func (s *setScene) testScaledUp(t *testing.T) {
	saved := s.save(t)
	for _, line := range []string{setStopping, "intent cutover/old-data", setCommitted} {
		p := s.runUntil(t, line)
		s.eventually(t, func(context.Context) error {
			if line == setStopping && *s.Shape(t).Spec.Replicas != 0 {
				return errors.New("the run has not scaled to zero")
			}
			return nil
		})
		s.Scale(t, etcdset.Members)
		switch r := s.await(t, p, "run, scaled up after "+line); {
		case r.Code == done && line != setStopping: // the commit came first
			s.requireRestored(t, saved)
		case r.Code == stuck:
			requireText(t, r.Stderr, "replicas")
			s.rollBack(t, saved)
		default:
			requireCode(t, rolledBack, r)
			requireText(t, r.Stderr, "replicas")
			s.requireUnchanged(t)
		}
	}
	s.requireAfterwards(t)
}
