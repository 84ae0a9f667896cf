//go:build e2e

package e2e

import (
	"encoding/json"
	"io"
	"os"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// setRefusal is a StatefulSet in which a restore could destroy data.
type setRefusal struct {
	name   string
	layout etcdset.Layout
	values etcdset.Values
	owned  bool   // an operator's resource owns the StatefulSet
	text   string // in the error
}

func setRefusals() []setRefusal {
	type values = etcdset.Values
	return []setRefusal{
		{name: "an unknown entrypoint", layout: etcdset.OldScripts, text: "entrypoint", values: values{"container": values{
			"command": []string{"/bin/sh", "-c", "exec etcd"}, "lifecycle": nil,
		}}},
		{name: "an unknown hook", layout: etcdset.Guide, text: "preStop", values: values{"container": values{
			"lifecycle": values{"preStop": values{"exec": values{"command": []string{"etcdctl", "version"}}}},
		}}},
		{name: "an operator", layout: etcdset.Guide, text: "Notice", owned: true},
		{name: "emptyDir", layout: etcdset.Guide, text: "emptyDir", values: values{"emptyDir": true}},
		{name: "claims that scaling deletes", layout: etcdset.Guide, text: "whenScaled", values: values{"whenScaled": "Delete"}},
		{name: "automatic recovery", layout: etcdset.OldScripts, text: "ETCD_DISASTER_RECOVERY", values: values{"disasterRecovery": true}},
	}
}

// test checks that run names the danger with a hint, and changes nothing.
func (r setRefusal) test(t *testing.T, c *etcdset.Cluster) {
	set := c.New(t, r.layout)
	if r.owned {
		r.values = etcdset.Values{"ownerReferences": []metav1.OwnerReference{createOwner(t, set)}}
	}
	set.Install(t, r.values)
	s := newSetScene(t, set)
	s.saveWithClient(t, setSnapshot)
	s.write(t)
	result := s.try(t, "run", setSnapshot, "--yes")
	requireCode(t, refused, result)
	requireText(t, result.Stderr, r.text, "hint:")
	requireEqual(t, "the StatefulSet and its claims", s.shape, s.Shape(t))
	s.requireUnchanged(t)
	s.requireNoWorkPods(t)
	requireEqual(t, "the compactions", 0, s.watcher.Compactions())
}

// createOwner creates a resource of the lab's operator in the namespace, and returns a reference to it.
func createOwner(t *testing.T, s *etcdset.Set) metav1.OwnerReference {
	t.Helper()
	answer, err := s.Kube.CoreV1().RESTClient().Post().AbsPath("/apis/lab.test/v1/namespaces", s.Namespace, "notices").
		SetHeader("Content-Type", "application/json").
		Body([]byte(`{"apiVersion": "lab.test/v1", "kind": "Notice", "metadata": {"name": "database"}}`)).DoRaw(t.Context())
	kit.Must(t, err)
	var owner metav1.PartialObjectMetadata
	kit.Must(t, json.Unmarshal(answer, &owner))
	return *metav1.NewControllerRef(&owner, owner.GroupVersionKind())
}

// saveWithClient saves a snapshot without the plugin.
func (s *setScene) saveWithClient(t *testing.T, name string) {
	t.Helper()
	stream, err := s.Client().SnapshotWithVersion(t.Context())
	kit.Must(t, err)
	content, err := io.ReadAll(stream.Snapshot)
	kit.Must(t, err, stream.Snapshot.Close(), os.WriteFile(s.work.Path(name), content, 0o600))
}

// The plan names Argo CD and Flux, with the commands that pause them.
func testReconcilersNamed(t *testing.T, c *etcdset.Cluster) {
	s := newSetScene(t, c.Install(t, etcdset.Guide, etcdset.Values{"labels": map[string]string{
		"argocd.argoproj.io/instance": "gateway", "helm.toolkit.fluxcd.io/name": "routes", "helm.toolkit.fluxcd.io/namespace": "flux-system",
	}}))
	s.saveWithClient(t, setSnapshot)
	r := s.must(t, "plan", setSnapshot)
	requireText(t, r.Stdout+r.Stderr,
		"Argo CD", "gateway argocd.argoproj.io/skip-reconcile=true",
		"Flux", "-n flux-system patch helmreleases.helm.toolkit.fluxcd.io routes", `"suspend":true`)
}
