package apiserver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ErrWebhook is returned if the API server cannot call an admission webhook, and so refuses to create pods.
var ErrWebhook = errors.New("no pod can be created")

// admissionTimeout is longer than the 30 s that a webhook may take, so that the error names the webhook.
const admissionTimeout = 35 * time.Second

// TryPod creates a pod in the namespace default as a dry run, which stores nothing. It returns ErrWebhook if a webhook cannot be
// called, and nil if the pod is accepted. After any other error, the webhooks may not have been called.
func (c *Client) TryPod(ctx context.Context) error {
	request, cancel := context.WithTimeout(quiet(ctx), admissionTimeout)
	defer cancel()
	_, err := c.kube.CoreV1().Pods(metav1.NamespaceDefault).Create(request, harmlessPod(), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})

	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "denied the request"): // the API server only returns the first of all errors
		return fmt.Errorf("it is not known whether the other webhooks answer, because %w", err)
	case apierrors.IsInternalError(err) && unansweredWebhook.MatchString(err.Error()):
		return hint.New(fmt.Errorf("%w: %w", ErrWebhook, err), "repair the webhook's pods and Service; or let requests pass without it: %s", PassWebhook(quiet(ctx), c.kube, err))
	}
	return err
}

// harmlessPod returns a pod that passes Pod Security and quotas, because those can reject it before a webhook is called.
func harmlessPod() *corev1.Pod {
	small := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("64Mi")}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "etcd-restore-check-"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{
			Name:      "check",
			Image:     "check",
			Resources: corev1.ResourceRequirements{Requests: small, Limits: small},
			SecurityContext: &corev1.SecurityContext{
				RunAsNonRoot:             new(true),
				AllowPrivilegeEscalation: new(false),
				Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				SeccompProfile:           &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
		}}},
	}
}
