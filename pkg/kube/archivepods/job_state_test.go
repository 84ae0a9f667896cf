package archivepods_test

import (
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// cronJob returns the CronJob of a job.
func cronJob(t *testing.T, j archivepods.Job, archivers archivepods.Config) *batchv1.CronJob {
	t.Helper()
	objects, err := j.Objects(archivers)
	kit.Must(t, err)
	cron := &batchv1.CronJob{}
	kit.Must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(objects[len(objects)-1].Object, cron))
	return cron
}

func TestStates(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 20, 14, 32, 0, 0, time.UTC)
	ago := func(hours int) metav1.Time { return metav1.NewTime(now.Add(-time.Duration(hours) * time.Hour)) }
	run := func(name string, hours int, end batchv1.JobConditionType) runtime.Object {
		return &batchv1.Job{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: name, CreationTimestamp: ago(hours), Labels: map[string]string{"app.kubernetes.io/name": "prune-etcd-archive"}},
			Status:     batchv1.JobStatus{Conditions: []batchv1.JobCondition{{Type: end, Status: corev1.ConditionTrue, LastTransitionTime: ago(hours), Message: "too many tries"}}},
		}
	}
	pod := func(status corev1.PodStatus) runtime.Object {
		return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "pod", Labels: map[string]string{batchv1.JobNameLabel: "a"}}, Status: status}
	}
	ended := pod(corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
		ExitCode: 1, Message: "progress\nerror: the store refuses\nhint: check the key\n",
	}}}}})
	waits := []runtime.Object{run("a", 1, ""), pod(corev1.PodStatus{Phase: corev1.PodPending}), &corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system"}, Message: "no such file"}}
	type result struct {
		running, failed, late bool
		trouble               string
	}
	for name, tc := range map[string]struct {
		schedule           string
		created, succeeded int // hours ago; 0: never
		objects            []runtime.Object
		want               result
	}{
		"new":                    {"17 3 * * *", 30, 0, nil, result{}},
		"never ran":              {"17 3 * * *", 50, 0, nil, result{late: true}},
		"missed one night":       {"17 3 * * *", 999, 48, nil, result{}},
		"missed three hours":     {"47 * * * *", 999, 4, nil, result{late: true}},
		"weekly":                 {"0 0 * * 0", 999, 200, nil, result{}},
		"failed":                 {"17 3 * * *", 999, 25, []runtime.Object{run("a", 1, batchv1.JobFailed), run("b", 25, batchv1.JobComplete), ended}, result{failed: true, trouble: "the store refuses; check the key"}},
		"failed, pod deleted":    {"17 3 * * *", 999, 25, []runtime.Object{run("a", 1, batchv1.JobFailed)}, result{failed: true, trouble: "too many tries"}},
		"succeeded after that":   {"17 3 * * *", 999, 1, []runtime.Object{run("a", 25, batchv1.JobFailed), ended}, result{}},
		"succeeded by hand":      {"17 3 * * *", 999, 99, []runtime.Object{run("b", 25, batchv1.JobFailed), run("a", 1, batchv1.JobComplete)}, result{}},
		"its pod does not start": {"17 3 * * *", 999, 25, waits, result{running: true, trouble: "no such file"}},
	} {
		cron := cronJob(t, archivepods.Job{Kind: archivepods.PruneJob, URL: "/mnt/archive", Schedule: tc.schedule}, archivepods.Config{})
		if cron.CreationTimestamp = ago(tc.created); tc.succeeded > 0 {
			cron.Status.LastSuccessfulTime = new(ago(tc.succeeded))
		}
		all, err := archivepods.JobCluster{Kube: fake.NewClientset(append(tc.objects, cron)...)}.States(t.Context(), now)
		if err != nil || len(all) != 1 || (result{all[0].Running, all[0].Failed, all[0].Late, all[0].Trouble}) != tc.want {
			t.Errorf("%s: %+v, %v", name, all, err)
		}
	}
}
