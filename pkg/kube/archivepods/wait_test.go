package archivepods

import (
	"errors"
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/etcd-restore/etcd-restore/test/support/admissiontest"
)

// TestProgress checks that Wait only waits for archivers that can run.
func TestProgress(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ready, updated int32
		up             int // of three nodes
		done           bool
	}{
		"all are ready":      {3, 3, 3, true},
		"one is not ready":   {2, 3, 3, false},
		"one is not updated": {3, 2, 3, false},
		"one node is down":   {2, 2, 2, true},
		"one node is down, and another archiver is not ready": {1, 2, 2, false},
		"all nodes are down": {0, 0, 0, false},
	} {
		objects := []runtime.Object{&appsv1.DaemonSet{
			ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: Name},
			Spec:       appsv1.DaemonSetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": Name}}},
			Status:     appsv1.DaemonSetStatus{DesiredNumberScheduled: 3, NumberReady: tc.ready, UpdatedNumberScheduled: tc.updated},
		}}
		for i := range 3 {
			ready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue}
			if i >= tc.up {
				ready.Status = corev1.ConditionUnknown
			}
			objects = append(objects, &corev1.Node{
				ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("cp", i+1), Labels: map[string]string{"node-role.kubernetes.io/control-plane": ""}},
				Status:     corev1.NodeStatus{Conditions: []corev1.NodeCondition{ready}},
			})
		}
		if p, err := (&Cluster{kube: fake.NewClientset(objects...)}).progress(t.Context()); err != nil || p.done != tc.done {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
}

// The error of an archiver reaches the user however admission has changed its pod, but not the error of an earlier installation.
func TestAdmitted(t *testing.T) {
	t.Parallel()
	for name, change := range admissiontest.Changes() {
		for generation, want := range map[string]error{"2": ErrNotArchiving, "1": nil} {
			set, pod := installed(generation)
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
				Name: "archiver", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
			}}
			change(pod)
			if _, err := (&Cluster{kube: fake.NewClientset(set, pod)}).progress(t.Context()); !errors.Is(err, want) {
				t.Errorf("%s, generation %s: got %v, want %v", name, generation, err, want)
			}
		}
	}
}

// If a quota or a policy refuses the pods, only the DaemonSet has an event.
func TestNotAdmitted(t *testing.T) {
	t.Parallel()
	set, _ := installed("2")
	event := &corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: "e"}, Message: "exceeded quota"}
	if p, err := (&Cluster{kube: fake.NewClientset(set, event)}).progress(t.Context()); err != nil || p.Says != event.Message {
		t.Errorf("got %+v, %v", p, err)
	}
}

// installed returns a DaemonSet of generation 2, and a pod that its controller has made for a generation.
func installed(generation string) (*appsv1.DaemonSet, *corev1.Pod) {
	spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "archiver", Image: "image", Args: []string{generation}}}}
	set := &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: Name, Annotations: map[string]string{appsv1.DeprecatedTemplateGeneration: "2"}},
		Spec:       appsv1.DaemonSetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": Name}}, Template: corev1.PodTemplateSpec{Spec: *spec.DeepCopy()}},
		Status:     appsv1.DaemonSetStatus{DesiredNumberScheduled: 1},
	}
	set.Spec.Template.Spec.Containers[0].Args = []string{"2"}
	return set, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: "p", Labels: map[string]string{"app": Name, "pod-template-generation": generation}}, Spec: spec}
}
