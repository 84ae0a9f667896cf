//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// controlPlaneObjects describes a control plane with one node. The node has no kubelet and no address.
const controlPlaneObjects = `
apiVersion: v1
kind: Node
metadata: {name: cp1, labels: {node-role.kubernetes.io/control-plane: ""}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kubeadm-config, namespace: kube-system}
data: {ClusterConfiguration: "{apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration}"}
---
apiVersion: v1
kind: Pod
metadata: {name: kube-proxy, namespace: kube-system, labels: {k8s-app: kube-proxy}}
spec: {nodeName: cp1, containers: [{name: kube-proxy, image: kube-proxy}]}
`

// TestRoles runs commands as a user who only has the roles in docs/rbac.yaml. The API server's audit log must show
// that it has denied none of their requests. There is no kubelet, so a command that needs a helper pod fails after the
// API server has authorized its exec.
func TestRoles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	policy, log := filepath.Join(dir, "policy.yaml"), filepath.Join(dir, "audit.log")
	kit.Must(t, os.WriteFile(policy, []byte("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]"), 0o600))
	c := kubetest.Start(t, "--disable-admission-plugins=ServiceAccount", "--audit-policy-file="+policy, "--audit-log-path="+log)
	c.Must(t, controlPlaneObjects, "kubectl", "apply", "-f", "-")
	c.Must(t, "", "kubectl", "apply", "-f", "../../docs/rbac.yaml")
	user := []string{"--as=restorer", "--as-group=etcd-restore"}
	kubetest.Await(t, func() error { return rolesInEffect(t, c, user) })
	go reportPodsRunning(t.Context(), kubernetes.NewForConfigOrDie(c.Config))

	began := time.Now()
	for _, line := range []string{
		"status",
		"archive install /mnt/archive --unencrypted --image archiver --install-timeout 0 --keep 14d",
		"archive status",
		"ready",
		"archive remove --yes",
	} {
		t.Logf("%s: %s", line, c.Run(t, "", programs()[plugin], append(strings.Fields(line), user...)...))
	}

	allowed, denied := auditedRequests(t, log, began)
	if len(denied) > 0 {
		t.Errorf("the roles lack %q", denied)
	}
	for _, request := range []string{"create pods", "get pods/exec", "delete pods", "patch daemonsets", "patch cronjobs", "delete daemonsets"} {
		if !slices.Contains(allowed, request) {
			t.Errorf("no command has sent the request %q, only %q", request, allowed)
		}
	}
}

// rolesInEffect returns an error until the API server applies both bindings to the user.
func rolesInEffect(t *testing.T, c *kubetest.Cluster, user []string) error {
	t.Helper()
	for _, question := range []string{"list nodes", "create pods -n kube-system"} {
		if r := c.Run(t, "", "kubectl", slices.Concat([]string{"auth", "can-i"}, strings.Fields(question), user)...); r.Code != 0 {
			return fmt.Errorf("%s: %s", question, r)
		}
	}
	return nil
}

// reportPodsRunning sets the status of each new pod in kube-system to running, as a kubelet would, until ctx ends.
func reportPodsRunning(ctx context.Context, client kubernetes.Interface) {
	pods := client.CoreV1().Pods(metav1.NamespaceSystem)
	watch, err := pods.Watch(ctx, metav1.ListOptions{FieldSelector: "status.phase=Pending"})
	if err != nil {
		return // the test then misses the request for exec
	}
	for event := range watch.ResultChan() {
		if p, ok := event.Object.(*corev1.Pod); ok && event.Type == "ADDED" {
			p.Status.Phase = corev1.PodRunning
			p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: p.Spec.Containers[0].Name, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
			_, _ = pods.UpdateStatus(ctx, p, metav1.UpdateOptions{}) // fails for a pod that is already deleted
		}
	}
}

// auditedRequests returns the verb and resource of the impersonated requests since a time, by the authorizer's decision.
func auditedRequests(t *testing.T, log string, since time.Time) (allowed, denied []string) {
	t.Helper()
	text, err := os.ReadFile(log)
	kit.Must(t, err)
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") { // the API server is still writing it
			break
		}
		var event struct {
			Verb                     string
			ImpersonatedUser         *struct{}
			ObjectRef                struct{ Resource, Subresource string }
			Annotations              map[string]string
			RequestReceivedTimestamp time.Time
		}
		kit.Must(t, json.Unmarshal([]byte(line), &event))
		if event.ImpersonatedUser == nil || event.RequestReceivedTimestamp.Before(since) {
			continue
		}
		request := event.Verb + " " + path.Join(event.ObjectRef.Resource, event.ObjectRef.Subresource)
		switch event.Annotations["authorization.k8s.io/decision"] {
		case "allow":
			allowed = append(allowed, request)
		case "forbid":
			denied = append(denied, request)
		}
	}
	return allowed, denied
}
