// Package admissiontest lists the ways in which admission changes a pod. Code that reads its own pods back must work with each.
package admissiontest

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Changes returns the changes by name. Each expects a pod whose first container has a status.
func Changes() map[string]func(*corev1.Pod) {
	return map[string]func(*corev1.Pod){
		"nothing": func(*corev1.Pod) {},
		"an annotation, as from a LimitRange": func(p *corev1.Pod) {
			metav1.SetMetaDataAnnotation(&p.ObjectMeta, "kubernetes.io/limit-ranger", "set")
		},
		"the image of a mirror": func(p *corev1.Pod) { p.Spec.Containers[0].Image = "mirror.example/" + p.Spec.Containers[0].Image },
		"AlwaysPullImages":      func(p *corev1.Pod) { p.Spec.Containers[0].ImagePullPolicy = corev1.PullAlways },
		"a sidecar in front": func(p *corev1.Pod) {
			p.Spec.Containers = slices.Insert(p.Spec.Containers, 0, corev1.Container{Name: "agent", Image: "agent"})
			p.Status.ContainerStatuses = slices.Insert(p.Status.ContainerStatuses, 0,
				corev1.ContainerStatus{Name: "agent", Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}})
		},
	}
}
