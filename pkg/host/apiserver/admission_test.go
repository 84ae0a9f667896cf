//go:build integration

package apiserver

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// TestTryPod asks a real API server that enforces the strictest Pod Security, before and after it gets a dead webhook.
func TestTryPod(t *testing.T) {
	t.Parallel()
	cluster := kubetest.Start(t, "--disable-admission-plugins=ServiceAccount")
	c, err := Dial(cluster.Kubeconfig, Options{})
	kit.Must(t, err)
	defer c.Close()

	kubetest.Await(t, func() error {
		namespace, err := c.kube.CoreV1().Namespaces().Get(t.Context(), metav1.NamespaceDefault, metav1.GetOptions{})
		if err != nil {
			return err
		}
		namespace.Labels["pod-security.kubernetes.io/enforce"] = "restricted"
		_, err = c.kube.CoreV1().Namespaces().Update(t.Context(), namespace, metav1.UpdateOptions{})
		return err
	})
	kit.Must(t, c.TryPod(t.Context()))
	if pods, err := c.kube.CoreV1().Pods("").List(t.Context(), metav1.ListOptions{}); err != nil || len(pods.Items) > 0 {
		t.Fatalf("%v, %v", pods, err)
	}

	_, err = c.kube.AdmissionregistrationV1().ValidatingWebhookConfigurations().Create(t.Context(), &admissionv1.ValidatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: "policy"},
		Webhooks: []admissionv1.ValidatingWebhook{{
			Name:                    "pods.policy.test",
			ClientConfig:            admissionv1.WebhookClientConfig{URL: new(fmt.Sprint("https://127.0.0.1:", etcdtest.Port(t)))},
			SideEffects:             new(admissionv1.SideEffectClassNone),
			AdmissionReviewVersions: []string{"v1"},
			Rules: []admissionv1.RuleWithOperations{{
				Operations: []admissionv1.OperationType{admissionv1.Create},
				Rule:       admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}},
			}},
		}},
	}, metav1.CreateOptions{})
	kit.Must(t, err)
	kubetest.Await(t, func() error {
		if err := c.TryPod(t.Context()); !errors.Is(err, ErrWebhook) || !strings.Contains(hint.Of(err), "validatingwebhookconfiguration policy") {
			return errors.Join(errors.New("the webhook is not named"), err)
		}
		return nil
	})
}

// The API server only returns the first error of its webhooks, so a denial can hide one that does not answer.
func TestDenialProvesNothing(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `admission webhook "registries.test" denied the request: only our images`, http.StatusBadRequest)
	}))
	defer server.Close()

	c := &Client{kube: kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL})}
	if err := c.TryPod(t.Context()); err == nil || errors.Is(err, ErrWebhook) {
		t.Errorf("got %v, want an error that is not %v", err, ErrWebhook)
	}
}
