//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// every is the label of all objects that testEveryKind creates.
const every = "every=kind"

// withoutExample returns the kinds without an example in the test data, and why undo ignores them.
func withoutExample() map[string]string {
	return map[string]string{
		"Event":                                         "it only records the past",
		"Event.events.k8s.io":                           "it only records the past",
		"Lease.coordination.k8s.io":                     "its holder makes it",
		"CSINode.storage.k8s.io":                        "a kubelet makes it",
		"VolumeAttachment.storage.k8s.io":               "a controller makes it where a pod needs it",
		"CertificateSigningRequest.certificates.k8s.io": "it is made again when needed",
		"PodCertificateRequest.certificates.k8s.io":     "it is made again when needed",
	}
}

// Objects of every kind that the API server stores are restored after a change and after their deletion.
// Other clients do not notice that: kubectl apply changes nothing and reports no conflict, and controllers
// adopt their objects again.
func (s *scene) testEveryKind(t *testing.T) {
	text, err := os.ReadFile("testdata/everykind.yaml")
	kit.Must(t, err)
	s.requireExamples(t, string(text))
	image := s.node.Image(t, "pause")
	for n, how := range []string{"client", "server"} {
		filled := strings.NewReplacer("HOW", how, "DIGIT", fmt.Sprint(n+1), "IMAGE", image).Replace(string(text))
		s.node.Write(t, "/root/"+how+".yaml", []byte(filled), 0o600)
		s.eventually(t, func(ctx context.Context) error { return s.apply(ctx, how) }) // the API server needs a moment before it serves the new custom resources
		s.makeOtherwise(t, how, image)
	}
	s.ownAll(t, "server")
	s.kubectl(t, "wait", "--for=jsonpath={.status.phase}=Bound", "pvc/every", "-n", "every-client", "--timeout=1m")
	s.kubectl(t, "wait", "--for=jsonpath={.status.phase}=Bound", "pvc/every", "-n", "every-server", "--timeout=1m")
	kit.Must(t, s.apply(t.Context(), "client"), s.apply(t.Context(), "server"))
	want, err := s.everything(t.Context())
	kit.Must(t, err)
	s.node.Snapshot(t, snapshot)

	t.Run("changed", func(t *testing.T) {
		for _, command := range []string{"label", "annotate"} {
			s.kubectl(t, command, "--overwrite", "-f", "/root/client.yaml", "-f", "/root/server.yaml", "changed=yes")
		}
		s.kubectl(t, "label", "--overwrite", "pods,deployments,jobs", "-A", "-l", every, "changed=yes") // also the objects from created.yaml
		requireActions(t, s.undo(t, "-l", every, "--force", "--yes"), "create", "conflict", "fail")
		s.requireEverything(t, want)
	})
	t.Run("deleted", func(t *testing.T) {
		s.deleteEverything(t)
		requireActions(t, s.undo(t, "-l", every, "--yes"), "conflict", "fail")
		s.requireEverything(t, want)
	})
	t.Run("applied again", func(t *testing.T) {
		kit.Must(t, s.apply(t.Context(), "client"), s.apply(t.Context(), "server"))
		s.requireEverything(t, want)
	})
	t.Run("one change", s.testOneChange)
}

// testOneChange reverts a wrong image, but not a later change of the number of replicas.
func (s *scene) testOneChange(t *testing.T) {
	const deployment, namespace = "deployment/every", "-n=every-server"
	s.kubectl(t, "set", "image", deployment, namespace, "every=nowhere:1")
	s.kubectl(t, "scale", deployment, namespace, "--replicas=1")
	undo := []string{plugin, "undo", "live", deployment, namespace, kubeconfig}
	output := s.node.Must(t, undo...)
	change := regexp.MustCompile(`(\d+)\s+\S+ \S+ UTC\s+deployments.apps/every-server/every\s+spec.template.spec.containers\[every\].image:\s+"\S+"\s+->\s+"nowhere:1"`).FindStringSubmatch(output)
	if change == nil {
		t.Fatalf("the output does not contain the change of the image:\n%s", output)
	}
	s.node.Must(t, append(undo, "--change", change[1], "--yes")...)
	now := s.kubectl(t, "get", deployment, namespace, "-o", "jsonpath={.spec.replicas} {.spec.template.spec.containers[0].image}")
	requireEqual(t, "the Deployment", "1 "+s.node.Image(t, "pause"), now)
}

// apply applies one of the files. how is "client" or "server", for client-side or server-side apply.
func (s *scene) apply(ctx context.Context, how string) error {
	args := []string{"kubectl", kubeconfig, "apply", "-f", "/root/" + how + ".yaml"}
	if how == "server" {
		args = append(args, "--server-side", "--field-manager=git")
	}
	r, err := s.node.Try(ctx, args...)
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("apply %s: %s", how, r.Stderr)
	}
	return err
}

// requireExamples checks that there is an example of every kind that the API server stores, or a reason why
// not.
func (s *scene) requireExamples(t *testing.T, text string) {
	t.Helper()
	known := withoutExample()
	known["Widget.example.com"] = "testCommonKinds has defined it"
	for document := range strings.SplitSeq(text, "\n---\n") {
		var o metav1.TypeMeta
		kit.Must(t, yaml.Unmarshal([]byte(document), &o))
		known[o.GroupVersionKind().GroupKind().String()] = "has an example"
	}
	stored, err := s.stored()
	kit.Must(t, err)
	if len(stored) < 50 {
		t.Errorf("the API server stores only %d kinds", len(stored))
	}
	for kind := range stored {
		if known[kind.GroupKind().String()] == "" {
			t.Errorf("testdata/everykind.yaml has no %s", kind)
		}
	}
}

// stored returns the kinds that the API server stores, with their resources.
func (s *scene) stored() (map[schema.GroupVersionKind]schema.GroupVersionResource, error) {
	client, err := discovery.NewDiscoveryClientForConfig(s.config)
	if err != nil {
		return nil, err
	}
	lists, err := client.ServerPreferredResources()
	if err != nil && !discovery.IsGroupDiscoveryFailedError(err) { // one of the examples is an APIService whose server does not run
		return nil, err
	}
	all := map[schema.GroupVersionKind]schema.GroupVersionResource{}
	for _, list := range lists {
		version, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			return nil, err
		}
		for _, r := range list.APIResources {
			if slices.Contains(r.Verbs, "list") && slices.Contains(r.Verbs, "create") {
				all[version.WithKind(r.Kind)] = version.WithResource(r.Name)
			}
		}
	}
	return all, nil
}

// makeOtherwise creates objects for which kubectl apply is not suitable.
func (s *scene) makeOtherwise(t *testing.T, how, image string) {
	t.Helper()
	s.node.Write(t, "/root/created.yaml", []byte(strings.NewReplacer("HOW", how, "IMAGE", image).Replace(created)), 0o600)
	s.node.Shell(t, `set -e; export KUBECONFIG=/etc/kubernetes/admin.conf
		kubectl create -f /root/created.yaml
		kubectl set env -n "$1" deployment/rolled A=b
		kubectl scale -n "$1" deployment/rolled --replicas=2
		kubectl rollout status -n "$1" deployment/rolled --timeout=1m
		kubectl create job -n "$1" by-hand --from=cronjob/every
		kubectl taint node "$1" every=kind:NoSchedule`, "every-"+how)
}

// created contains a Pod whose selectors the API server extends, and a Deployment that gets several
// revisions.
const created = `apiVersion: v1
kind: Pod
metadata: {generateName: spread-, namespace: every-HOW, labels: {every: kind}}
spec:
  schedulerName: nobody
  containers: [{name: spread, image: IMAGE}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {a: b}}, matchLabelKeys: [every]}]
  affinity:
    podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {matchLabels: {a: b}}, matchLabelKeys: [every]}]}
    podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, podAffinityTerm: {topologyKey: zone, labelSelector: {matchLabels: {a: b}}, mismatchLabelKeys: [every]}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: rolled, namespace: every-HOW, labels: {every: kind}}
spec:
  selector: {matchLabels: {app: rolled}}
  template: {metadata: {labels: {app: rolled, every: kind}}, spec: {terminationGracePeriodSeconds: 0, containers: [{name: rolled, image: IMAGE, imagePullPolicy: Never}]}}
`

// ownAll makes a custom resource the owner of all applied objects, like an operator. These include
// namespaces and CRDs.
func (s *scene) ownAll(t *testing.T, how string) {
	t.Helper()
	var owned []string
	for document := range strings.SplitSeq(string(s.node.Read(t, "/root/"+how+".yaml")), "\n---\n") {
		if !strings.Contains(document, "kind: Plain\n") && !strings.Contains(document, "{name: plains.") {
			owned = append(owned, document)
		}
	}
	s.node.Write(t, "/root/owned.yaml", []byte(strings.Join(owned, "\n---\n")), 0o600)
	plain := "plains." + how + ".example.com/every"
	s.kubectl(t, "patch", "-f", "/root/owned.yaml", "--type=merge", "-p", fmt.Sprintf(
		`{"metadata":{"ownerReferences":[{"apiVersion":"%s.example.com/v1","kind":"Plain","name":"every","uid":%q,"blockOwnerDeletion":true}]}}`,
		how, s.kubectl(t, "get", plain, "-o", "jsonpath={.metadata.uid}")))
}

// deleteEverything deletes all objects and waits until they no longer exist.
func (s *scene) deleteEverything(t *testing.T) {
	t.Helper()
	// Ignore errors, because some objects are already deleted together with their namespace or owner.
	s.node.Run(t, "kubectl", kubeconfig, "delete", "--wait=false", "-f", "/root/client.yaml", "-f", "/root/server.yaml")
	for _, how := range []string{"client", "server"} {
		for _, o := range []string{"configmap/every", "examples." + how + ".example.com/every"} {
			s.kubectl(t, "patch", o, "-n", "every-"+how, "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
		}
	}
	s.eventually(t, func(ctx context.Context) error {
		left, err := s.everything(ctx)
		if err == nil && len(left) > 0 {
			err = fmt.Errorf("%d objects are left", len(left))
		}
		return err
	})
}

// requireEverything waits until all objects are the same as before. Controllers may need some time for
// that.
func (s *scene) requireEverything(t *testing.T, want map[string]any) {
	t.Helper()
	s.eventually(t, func(ctx context.Context) error {
		got, err := s.everything(ctx)
		if err != nil {
			return err
		}
		var differ []error
		for name := range want {
			if diff := cmp.Diff(want[name], got[name]); diff != "" {
				differ = append(differ, fmt.Errorf("%s: -want +got\n%s", name, diff))
			}
		}
		for name := range got {
			if want[name] == nil {
				differ = append(differ, fmt.Errorf("%s is new", name))
			}
		}
		return errors.Join(differ...)
	})
}

// everything returns the parts of all labeled objects that users have set, and how many pods each
// controller has created.
func (s *scene) everything(ctx context.Context) (map[string]any, error) {
	config := rest.CopyConfig(s.config)
	config.WarningHandler = rest.NoWarnings{} // to suppress the warning that Endpoints are deprecated
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	stored, err := s.stored()
	if err != nil {
		return nil, err
	}
	var all []unstructured.Unstructured
	var names []string // replace UIDs, which change
	for _, resource := range stored {
		list, err := client.Resource(resource).List(ctx, metav1.ListOptions{LabelSelector: every})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", resource, err)
		}
		for _, o := range list.Items {
			all = append(all, o)
			names = append(names, string(o.GetUID()), nameOf(o))
		}
	}
	facts, named := map[string]any{}, strings.NewReplacer(names...)
	for _, o := range all {
		if owner := metav1.GetControllerOf(&o); o.GetKind() == "Pod" && owner != nil {
			made, _ := facts["pods of "+owner.Kind+" "+owner.Name].(int)
			facts["pods of "+owner.Kind+" "+owner.Name] = made + 1
			continue
		}
		if kubeobject.MadeBy(&o) != "" {
			continue
		}
		text, err := json.Marshal(userFields(o).Object)
		if err != nil {
			return nil, err
		}
		var fact any
		if err := json.Unmarshal([]byte(named.Replace(string(text))), &fact); err != nil {
			return nil, err
		}
		facts[nameOf(o)] = fact
	}
	return facts, nil
}

func nameOf(o unstructured.Unstructured) string {
	return o.GroupVersionKind().GroupKind().String() + " " + o.GetNamespace() + "/" + o.GetName()
}

// userFields returns an object without times and without the fields that controllers update.
func userFields(o unstructured.Unstructured) *unstructured.Unstructured {
	for _, field := range []string{"resourceVersion", "creationTimestamp", "generation"} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	if o.GetKind() != "Plain" { // it has no subresource, so status is a normal field
		delete(o.Object, "status")
	}
	var managers []metav1.ManagedFieldsEntry
	for _, m := range o.GetManagedFields() {
		if m.Subresource != "status" && m.Manager != "kube-controller-manager" {
			m.Time = nil
			managers = append(managers, m)
		}
	}
	slices.SortFunc(managers, func(a, b metav1.ManagedFieldsEntry) int {
		return strings.Compare(a.Manager+a.Subresource, b.Manager+b.Subresource)
	})
	o.SetManagedFields(managers)
	switch o.GetKind() {
	case "ReplicaSet":
		if metav1.GetControllerOf(&o) != nil { // the Deployment copies its own annotations to them
			o.SetAnnotations(nil)
		}
	case "PersistentVolume":
		unstructured.RemoveNestedField(o.Object, "spec", "claimRef", "resourceVersion")
	case "Secret":
		unstructured.RemoveNestedField(o.Object, "data", "token") // the account has a new UID, and so another token
	case "Node": // a controller adds taints to nodes that do not run, in the same list
		o.SetManagedFields(nil)
		taints, _, _ := unstructured.NestedSlice(o.Object, "spec", "taints")
		taints = slices.DeleteFunc(taints, func(v any) bool {
			taint, _ := v.(map[string]any)
			return strings.HasPrefix(fmt.Sprint(taint["key"]), "node.kubernetes.io/")
		})
		_ = unstructured.SetNestedSlice(o.Object, taints, "spec", "taints")
	}
	return &o
}
