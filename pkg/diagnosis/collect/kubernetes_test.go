package collect_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/collect"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// ask returns all that a fake API server knows about the control plane.
func ask(ctx context.Context, server string, client kubernetes.Interface) (*topology.Kubernetes, error) {
	k, err := collect.AskControlPlane(ctx, server, client)
	if err == nil {
		collect.AskKubelets(ctx, client, k)
	}
	return k, err
}

func diagnose(t *testing.T, input topology.Input) *topology.ControlPlane {
	t.Helper()
	c, err := topology.New(input, topology.Choice{})
	kit.Must(t, err)
	return c
}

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
		kube, err := collect.AskControlPlane(t.Context(), input.Kubernetes.Server, client)
		kit.Must(t, err)
		if tc.allKubelets {
			collect.AskKubelets(t.Context(), client, kube)
		}
		kube.System = input.Kubernetes.System
		input.Kubernetes = kube

		plane := diagnose(t, input)
		if len(plane.Findings) != 1 || plane.Findings[0].Kind != tc.want {
			t.Errorf("%s: got %+v, want %s", name, plane.Findings, tc.want)
		}
		want := decision.Step{On: "cp2", Do: decision.MarkControlPlane{Taint: true}}
		if got := plane.Decision().Steps; !want.IsIn(got) {
			t.Errorf("%s: no %v in %v", name, want, got)
		}
	}
}

// TestAskAboutEmptyCluster checks an API server that uses an empty etcd: it answers, and has no nodes.
// This alone shows the loss. If the nodes answer, too, it is not mistaken for the API server of another
// cluster.
func TestAskAboutEmptyCluster(t *testing.T) {
	t.Parallel()
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "cp1", Labels: map[string]string{"node-role.kubernetes.io/control-plane": ""}}}
	worker := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "w1"}} // of a control plane without kubelets
	config := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "kubeadm-config", Namespace: "kube-system"}}
	for name, tc := range map[string]struct {
		objects []runtime.Object
		state   string
	}{
		"nothing":                {nil, topology.StateLost},
		"workers alone":          {[]runtime.Object{worker}, topology.StateUnknown},
		"its nodes were deleted": {[]runtime.Object{config}, topology.StateUnknown},
		"its configuration was":  {[]runtime.Object{node}, topology.StateUnknown},
	} {
		kube, err := ask(t.Context(), "https://10.0.0.100:6443", fake.NewClientset(tc.objects...))
		if err != nil {
			t.Fatal(err)
		}
		if v := diagnose(t, topology.Input{Time: topologytest.Noon, Kubernetes: kube, Err: errors.New("no way")}).Verdict; v.State != tc.state {
			t.Errorf("%s: %s: %s", name, v.State, v.Message)
		}
		if tc.state != topology.StateLost {
			continue
		}
		input := topologytest.Situation(t, 3, "cp1 anew, cp2 cp3 empty")
		input.Kubernetes = kube
		if c := diagnose(t, input); c.Verdict.State != topology.StateLost || len(c.Findings) > 0 && strings.Contains(c.Findings[0].Message, "another cluster") {
			t.Errorf("%s: %s, %+v", name, c.Verdict.State, c.Findings)
		}
	}
}
