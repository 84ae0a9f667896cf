package topology_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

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
		kube, err := topology.Ask(t.Context(), "https://10.0.0.100:6443", fake.NewClientset(tc.objects...))
		if err != nil {
			t.Fatal(err)
		}
		if v := newPlane(t, topology.Input{Time: topologytest.Noon, Kubernetes: kube, Err: errors.New("no way")}, topology.Choice{}).Verdict; v.State != tc.state {
			t.Errorf("%s: %s: %s", name, v.State, v.Message)
		}
		if tc.state != topology.StateLost {
			continue
		}
		input := topologytest.Situation(t, 3, "cp1 anew, cp2 cp3 empty")
		input.Kubernetes = kube
		if c := newPlane(t, input, topology.Choice{}); c.Verdict.State != topology.StateLost || len(c.Findings) > 0 && strings.Contains(c.Findings[0].Message, "another cluster") {
			t.Errorf("%s: %s, %+v", name, c.Verdict.State, c.Findings)
		}
	}
}

// TestUnitNamesOtherData checks an etcd that does not use the directory in its systemd unit. systemd
// uses the new directory only after a restart, so the data may still be in the directory of the unit.
func TestUnitNamesOtherData(t *testing.T) {
	t.Parallel()
	input := topologytest.Situation(t, 1, "cp1 anew")
	r := input.Answers[0].Report
	r.Etcd.Unit = "etcd.service"
	r.Data.Path, r.Data.InUse, r.Data.ConsistentIndex, r.Data.Revision = "/var/lib/etcd", false, 100, 4711
	v := newPlane(t, input, topology.Choice{}).Verdict
	if len(v.Steps) != 1 || v.Steps[0].Do != topology.DoRecover || !strings.Contains(v.Message, "its data in /var/lib/etcd, which has revision 4711") {
		t.Errorf("%s\n%+v", v.Message, v.Steps)
	}
}

// TestDamagedSaysWhy checks that the reason for unreadable data is reported, even if no container has
// logged it.
func TestDamagedSaysWhy(t *testing.T) {
	t.Parallel()
	input := topologytest.Situation(t, 1, "cp1 damaged")
	r := input.Answers[0].Report
	r.Etcd.Unit, r.Data.DatabaseError, r.Manifests.Components = "etcd.service", "invalid database", nil
	c := newPlane(t, input, topology.Choice{})
	if !slices.ContainsFunc(c.Findings, func(f topology.Finding) bool { return f.Message == "cp1: its data cannot be read: invalid database" }) {
		t.Errorf("%s: %+v", c.Nodes[0].State, c.Findings)
	}
}
