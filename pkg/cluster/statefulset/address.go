package statefulset

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Address starts the work pod, and returns its IP address. It returns "" if that is not known.
func (w *WorkPod) Address(ctx context.Context) string {
	name, err := w.running(ctx)
	if err != nil {
		return ""
	}
	p, err := w.set.kube.CoreV1().Pods(w.set.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return ""
	}
	return p.Status.PodIP
}
