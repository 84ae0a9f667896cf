package archivepods

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/version"
	discovery "k8s.io/client-go/discovery/fake"
	"k8s.io/client-go/kubernetes/fake"
)

// A worker's kubelet must not choose the files and endpoints of the archivers.
func TestControlPlanePods(t *testing.T) {
	t.Parallel()
	pod := func(node string) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: Namespace, Name: "etcd-" + node, Labels: map[string]string{"component": "etcd", "tier": "control-plane"},
				Annotations: map[string]string{corev1.MirrorPodAnnotationKey: "hash"},
			},
			Spec: corev1.PodSpec{NodeName: node},
		}
	}
	cp1 := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "cp1", Labels: map[string]string{controlPlaneLabel: "true"}}}
	kube := fake.NewClientset(cp1, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker"}}, pod("cp1"), pod("worker"))

	pods, err := (&Cluster{kube: kube}).ControlPlanePods(t.Context())
	if err != nil || len(pods) != 1 || pods[0].Name != "etcd-cp1" {
		t.Errorf("%v, %v", pods, err)
	}
}

// TestImage checks the image, also before the kubelet has reported the API server's own pod.
func TestImage(t *testing.T) {
	t.Parallel()
	pod := func(phase corev1.PodPhase) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: "kube-apiserver-cp1", Labels: map[string]string{"component": "kube-apiserver"}},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Image: "mine/kube-apiserver:v1"}}},
			Status:     corev1.PodStatus{Phase: phase},
		}
	}
	kubeadm := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: "kubeadm-config"},
		Data:       map[string]string{"ClusterConfiguration": "imageRepository: mirror.example/k8s\n"},
	}
	for name, tc := range map[string]struct {
		objects []runtime.Object
		want    string
	}{
		"the pod runs":                {[]runtime.Object{pod(corev1.PodRunning), kubeadm}, "mine/kube-apiserver:v1"},
		"no pod yet":                  {[]runtime.Object{kubeadm}, "mirror.example/k8s/kube-apiserver:v1.37.2"},
		"not reported as running yet": {[]runtime.Object{pod(corev1.PodPending), kubeadm}, "mirror.example/k8s/kube-apiserver:v1.37.2"},
		"kubeadm was not used":        {nil, "registry.k8s.io/kube-apiserver:v1.37.2"},
	} {
		kube := fake.NewClientset(tc.objects...)
		kube.Discovery().(*discovery.FakeDiscovery).FakedServerVersion = &version.Info{GitVersion: "v1.37.2+vendor.1"}
		if image, err := (&Cluster{kube: kube}).Image(t.Context()); err != nil || image != tc.want {
			t.Errorf("%s: %q, %v", name, image, err)
		}
	}
}
