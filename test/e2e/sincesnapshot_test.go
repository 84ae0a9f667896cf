//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// If a machine has joined after the snapshot, its Node exists again after the restore, without a restart of
// its kubelet.
func TestJoinedSince(t *testing.T) {
	s := setUp(t, lab.Options{})
	client, err := kubernetes.NewForConfig(s.config)
	kit.Must(t, err)
	nodes := client.CoreV1().Nodes()
	ready := func(ctx context.Context) error {
		n, err := nodes.Get(ctx, s.node.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		for _, c := range n.Status.Conditions {
			if c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue {
				return nil
			}
		}
		return errors.New("the node is not ready")
	}
	var was *corev1.Node
	s.saveWith(t, func() {
		s.node.Kubelet(t, "stop")
		kit.Must(t, nodes.Delete(t.Context(), s.node.Name, metav1.DeleteOptions{}))
		s.node.Snapshot(t, snapshot)
		s.node.Kubelet(t, "start")
		s.eventually(t, ready)
		s.eventually(t, func(ctx context.Context) (err error) {
			if was, err = nodes.Patch(ctx, s.node.Name, types.MergePatchType, []byte(`{"metadata":{"labels":{"zone":"a"}}}`), metav1.PatchOptions{}); err == nil && was.Spec.PodCIDR == "" {
				err = errors.New("the Node has no address range yet")
			}
			return err
		})
	})
	s.node.Must(t, "touch", "/var/lib/kubelet/config.yaml") // a changed configuration prevents the restart of the kubelet
	kubelet := s.node.KubeletPID(t)
	requireCode(t, done, s.run(t, restore()...))
	s.eventually(t, ready)
	s.eventually(t, func(ctx context.Context) error { // the taints for its state are removed when it is ready
		is, err := nodes.Get(ctx, s.node.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if diff := cmp.Diff(lasting(was), lasting(is)); diff != "" {
			return errors.New(diff)
		}
		drivers, err := client.StorageV1().CSINodes().Get(ctx, is.Name, metav1.GetOptions{})
		if err == nil && (len(drivers.OwnerReferences) != 1 || drivers.OwnerReferences[0].UID != is.UID) {
			err = fmt.Errorf("the CSINode is owned by %v, not %s", drivers.OwnerReferences, is.UID)
		}
		return err
	})
	if now := s.node.KubeletPID(t); now != kubelet {
		t.Errorf("the kubelet's process ID was %d and is %d", kubelet, now)
	}
	s.requireRestored(t)
}

// lasting returns a Node without the fields that change or that differ after it is recreated.
func lasting(n *corev1.Node) *corev1.Node {
	n = n.DeepCopy()
	n.UID, n.ResourceVersion, n.CreationTimestamp, n.Status = "", "", metav1.Time{}, corev1.NodeStatus{Capacity: n.Status.Capacity}
	for i := range n.ManagedFields {
		n.ManagedFields[i].Time = nil
	}
	n.ManagedFields = slices.DeleteFunc(n.ManagedFields, func(m metav1.ManagedFieldsEntry) bool { return m.Subresource != "" })
	return n
}

// A snapshot contains a webhook whose pods no longer exist. The restore succeeds anyway. The next command
// that needs a new helper pod fails, and suggests how to disable the webhook.
func (s *scene) testWebhookInSnapshot(t *testing.T) {
	client, err := kubernetes.NewForConfig(s.config)
	kit.Must(t, err)
	webhooks := client.AdmissionregistrationV1().ValidatingWebhookConfigurations()
	none := admissionv1.SideEffectClassNone
	policy := &admissionv1.ValidatingWebhookConfiguration{ObjectMeta: metav1.ObjectMeta{Name: "policy"}, Webhooks: []admissionv1.ValidatingWebhook{{
		Name: "policy.acme.example", AdmissionReviewVersions: []string{"v1"}, SideEffects: &none,
		ClientConfig:      admissionv1.WebhookClientConfig{Service: &admissionv1.ServiceReference{Namespace: "acme", Name: "policy"}},
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: "kube-system"}},
		Rules: []admissionv1.RuleWithOperations{{
			Operations: []admissionv1.OperationType{admissionv1.OperationAll},
			Rule:       admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"*"}, Resources: []string{"pods", "configmaps"}},
		}},
	}}}
	s.saveWith(t, func() {
		_, err := webhooks.Create(t.Context(), policy, metav1.CreateOptions{})
		kit.Must(t, err)
		s.node.Snapshot(t, snapshot)
		kit.Must(t, webhooks.Delete(t.Context(), policy.Name, metav1.DeleteOptions{}))
	})
	file := filepath.Join(t.TempDir(), "snap.db")
	s.node.CopyTo(t, snapshot, file)
	workstation := func(args ...string) lab.Result {
		cmd := exec.CommandContext(t.Context(), programs()[plugin], args...)
		cmd.Env = append(os.Environ(), "KUBECONFIG="+s.Kubeconfig())
		out, _ := cmd.CombinedOutput()
		return lab.Result{Code: cmd.ProcessState.ExitCode(), Stdout: string(out)}
	}
	requireCode(t, done, workstation("restore", file, "--yes")) // works despite the webhook, because the helper pod was copied to the new etcd
	r := workstation("check")                                   // needs a new helper pod
	requireCode(t, refused, r)
	patch := regexp.MustCompile(`kubectl patch validatingwebhookconfiguration policy .*?'.*?'`).FindString(r.Stdout)
	if patch == "" {
		t.Fatalf("the error does not contain the solution:\n%s", r.Stdout)
	}
	s.node.Shell(t, "KUBECONFIG=/etc/kubernetes/admin.conf "+patch)
	s.eventually(t, func(context.Context) error { // the API server needs a moment to apply the change
		if r := workstation("check"); r.Code != done {
			return errors.New(r.Stdout)
		}
		return nil
	})
	s.requireRestored(t)
}
