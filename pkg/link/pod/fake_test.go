package pod

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
)

// cluster returns a fake cluster with these objects.
func cluster(objects ...runtime.Object) (*Cluster, *fake.Clientset) {
	kube := fake.NewClientset(objects...)
	return &Cluster{kube: kube, session: "test", name: func() string { return prefix + random() }}, kube
}

func node(name string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{controlPlane: ""}}}
}

// component returns a static pod of kubeadm with volumes of the node.
func component(name, node string, hostPaths ...string) *corev1.Pod {
	p := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name + "-" + node, Labels: map[string]string{"tier": "control-plane", "component": name}},
		Spec:       corev1.PodSpec{NodeName: node},
	}
	for _, path := range hostPaths {
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: path, VolumeSource: corev1.VolumeSource{
			HostPath: &corev1.HostPathVolumeSource{Path: path, Type: new(corev1.HostPathDirectoryOrCreate)},
		}})
	}
	return p
}

// proxy returns the pod of kube-proxy on cp1, whose image has a shell.
func proxy() *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "kube-proxy-cp1", Labels: map[string]string{"k8s-app": "kube-proxy"}},
		Spec:       corev1.PodSpec{NodeName: "cp1", Containers: []corev1.Container{{Image: "registry.k8s.io/kube-proxy:v1.37.2"}}},
		Status:     corev1.PodStatus{Phase: corev1.PodRunning},
	}
}
