package topology_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestNodeWithoutLabel checks that a Node is found by its name, through its mirror pod or in the list of all kubelets.
func TestNodeWithoutLabel(t *testing.T) {
	t.Parallel()
	const role = "node-role.kubernetes.io/control-plane"
	ready := corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}
	first := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "cp1", Labels: map[string]string{role: ""}},
		Spec:       corev1.NodeSpec{Taints: []corev1.Taint{{Key: role, Effect: corev1.TaintEffectNoSchedule}}},
		Status:     ready,
	}
	second := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "cp2"}, Status: ready}
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "kube-apiserver-cp2", Namespace: "kube-system", Labels: map[string]string{"component": "kube-apiserver", "tier": "control-plane"}},
		Spec:       corev1.PodSpec{NodeName: "cp2"},
	}

	for name, tc := range map[string]struct {
		objects     []runtime.Object
		allKubelets bool
		want        topology.Kind
	}{
		"mirror pod":    {[]runtime.Object{first, second, pod}, false, "node-unlabeled"},
		"no mirror pod": {[]runtime.Object{first, second}, true, "node-unlabeled"},
		"no Node":       {[]runtime.Object{first, pod}, true, topology.NodeUnregistered},
	} {
		input := topologytest.Input("cp1", "cp2")
		client := fake.NewClientset(tc.objects...)
		kube, err := topology.AskControlPlane(t.Context(), input.Kubernetes.Server, client)
		kit.Must(t, err)
		if tc.allKubelets {
			kube.AskKubelets(t.Context(), client)
		}
		kube.System = input.Kubernetes.System
		input.Kubernetes = kube

		plane := newPlane(t, input, topology.Choice{})
		if len(plane.Findings) != 1 || plane.Findings[0].Kind != tc.want {
			t.Errorf("%s: got %+v, want %s", name, plane.Findings, tc.want)
		}
		want := decision.Action{Kind: decision.MarkControlPlane, Node: "cp2", Arg: decision.WithTaint}
		if got := plane.Decision().Actions; !slices.Contains(got, want) {
			t.Errorf("%s: no %v in %v", name, want, got)
		}
	}
}

func TestNeedsUser(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]bool{
		"cp3 without its label":                 true,
		"cp3 without a Node":                    true,
		"cp3 disk full":                         true,
		"API of another cluster":                true,
		"all well":                              false,
		"cp3 unready":                           false,
		"cp3 unready, cp3 without its label":    false,
		"cp3 not ready, cp3 without its label":  false,
		"cp3 a learner, cp3 without its label":  false,
		"cp3 stopped, cp3 without its label":    false,
		"cp3 no kubelet, cp3 without its label": false,
	} {
		if got := newPlane(t, topologytest.Situation(t, 3, situation), topology.Choice{}).NeedsUser(); got != want {
			t.Errorf("%s: got %t, want %t", situation, got, want)
		}
	}
}
