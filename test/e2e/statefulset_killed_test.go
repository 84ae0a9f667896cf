//go:build e2e

package e2e

import (
	"context"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// setRecord is the ConfigMap in which a run records its phase.
const setRecord = etcdset.Name + "-etcd-restore"

func phasesBeforeCommit() []string { return []string{"staging", "stopping", "exchanging"} }

func phaseOf(record *corev1.ConfigMap) string { return record.Data["phase"] }

// phase returns the phase of the last run.
func (s *setScene) phase(t *testing.T) string {
	t.Helper()
	record, err := s.Kube.CoreV1().ConfigMaps(s.Namespace).Get(t.Context(), setRecord, metav1.GetOptions{})
	kit.Must(t, err)
	return phaseOf(record)
}

// runUntil starts a restore of the snapshot, and returns when it has recorded a phase. The restore continues meanwhile.
func (s *setScene) runUntil(t *testing.T, phase string) *lab.Process {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	changes, err := s.Kube.CoreV1().ConfigMaps(s.Namespace).Watch(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + setRecord})
	kit.Must(t, err)
	p := s.start(t, "run", setSnapshot, "--yes")
	go func() {
		p.AwaitEnd()
		cancel()
	}()
	for change := range changes.ResultChan() {
		if record, is := change.Object.(*corev1.ConfigMap); is && phaseOf(record) == phase {
			return p
		}
	}
	t.Fatalf("the run has not reached the phase %s\n%s", phase, p.Said())
	return nil
}

// killAt kills the workstation in a phase of a restore.
func (s *setScene) killAt(t *testing.T, phase string) {
	t.Helper()
	s.runUntil(t, phase).Kill()
	t.Logf("killed in %s; the record has %s", phase, s.phase(t))
}

// The workstation is killed in each phase, and resume finishes the restore.
func (s *setScene) testResume(t *testing.T) {
	saved := s.save(t)
	for _, phase := range append(phasesBeforeCommit(), "committed", "starting") {
		s.killAt(t, phase)
		if phase == "exchanging" {
			s.requireState(t, "unfinished")
			requireCode(t, refused, s.try(t, "run", setSnapshot, "--yes"))
		}
		s.must(t, "resume", "--yes")
		requireEqual(t, "the phase", "done", s.phase(t))
		s.requireRestored(t, saved)
	}
	s.requireAfterwards(t)
}

// The workstation is killed in each phase. Before the commit, rollback brings the old cluster back. Later, it refuses.
func (s *setScene) testRollback(t *testing.T) {
	saved := s.save(t)
	for _, phase := range append(phasesBeforeCommit(), "committed") {
		s.killAt(t, phase)
		s.rollBack(t, saved)
	}
	s.requireAfterwards(t)
}

// The preStop hooks have removed members from the old cluster, so its data directories do not form a cluster of three.
func (s *setScene) testRollbackAfterHook(t *testing.T) {
	saved := s.save(t)
	s.killAt(t, "exchanging")
	s.rollBack(t, saved)
	s.requireAfterwards(t)
}

// rollBack rolls an unfinished restore of a state back. If the run has reached its commit, it has to be resumed instead.
func (s *setScene) rollBack(t *testing.T, saved etcdset.Mark) {
	t.Helper()
	if slices.Contains(phasesBeforeCommit(), s.phase(t)) {
		s.must(t, "rollback", "--yes")
		requireEqual(t, "the phase", "rolled-back", s.phase(t))
		s.requireUnchanged(t)
		return
	}
	requireCode(t, refused, s.try(t, "rollback", "--yes"))
	s.must(t, "resume", "--yes")
	s.requireRestored(t, saved)
}

// A work pod is deleted in each phase that has work pods.
func (s *setScene) testWorkPodKilled(t *testing.T) {
	saved := s.save(t)
	pods := s.Kube.CoreV1().Pods(s.Namespace)
	for _, phase := range append(phasesBeforeCommit(), "committed") {
		s.requireNoWorkPods(t)
		p := s.runUntil(t, phase)
		list, err := pods.List(t.Context(), metav1.ListOptions{LabelSelector: workPods})
		if kit.Must(t, err); len(list.Items) == 0 {
			t.Fatalf("no work pod in the phase %s", phase)
		}
		kit.Must(t, pods.Delete(t.Context(), list.Items[0].Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
		switch r := s.await(t, p, "run, with a work pod killed in "+phase); r.Code {
		case rolledBack:
			s.requireUnchanged(t)
		case stuck:
			s.must(t, "resume", "--yes")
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
	for _, phase := range []string{"stopping", "exchanging"} {
		p := s.runUntil(t, phase)
		s.eventually(t, func(context.Context) error {
			if *s.Shape(t).Spec.Replicas != 0 {
				return errors.New("the run has not scaled to zero")
			}
			return nil
		})
		s.Scale(t, etcdset.Members)
		switch r := s.await(t, p, "run, scaled up in "+phase); {
		case r.Code == done && phase == "exchanging": // the commit came first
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
