package apiserver

import (
	"context"
	"fmt"
	"regexp"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

var unansweredWebhook = regexp.MustCompile(`failed calling webhook "([^"]+)"`)

// PassWebhook returns the command that lets requests pass without a webhook that does not answer. It returns
// "" if err has another cause. After a restore, webhooks exist before their pods are running.
func PassWebhook(ctx context.Context, kube kubernetes.Interface, err error) string {
	named := unansweredWebhook.FindStringSubmatch(err.Error())
	if named == nil {
		return ""
	}
	for _, w := range webhooks(ctx, kube) {
		if w.name == named[1] && (w.policy == nil || *w.policy == admissionv1.Fail) {
			return fmt.Sprintf(`kubectl patch %s --type=json -p '[{"op":"add","path":"/webhooks/%d/failurePolicy","value":"Ignore"}]'`, w.in, w.index)
		}
	}
	return "kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations -o yaml" // the configuration of the webhook cannot be read
}

type webhook struct {
	in     string // its configuration, as an argument for kubectl
	index  int    // position in the configuration
	name   string
	policy *admissionv1.FailurePolicyType
}

// webhooks returns all webhooks that can be read.
func webhooks(ctx context.Context, kube kubernetes.Interface) (all []webhook) {
	if list, err := kube.AdmissionregistrationV1().ValidatingWebhookConfigurations().List(ctx, metav1.ListOptions{}); err == nil {
		for _, c := range list.Items {
			for i, w := range c.Webhooks {
				all = append(all, webhook{"validatingwebhookconfiguration " + c.Name, i, w.Name, w.FailurePolicy})
			}
		}
	}

	if list, err := kube.AdmissionregistrationV1().MutatingWebhookConfigurations().List(ctx, metav1.ListOptions{}); err == nil {
		for _, c := range list.Items {
			for i, w := range c.Webhooks {
				all = append(all, webhook{"mutatingwebhookconfiguration " + c.Name, i, w.Name, w.FailurePolicy})
			}
		}
	}
	return all
}
