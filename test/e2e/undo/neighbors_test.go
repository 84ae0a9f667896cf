//go:build e2e

package undo

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// neighborDisasters returns the disasters in which other programs create objects again, or keep them from going. The
// first alwaysPlayed ones are not sampled.
func neighborDisasters() []disaster {
	const (
		upgrade  = "helm upgrade records " + chart + " -n NS --set notice=wrong"
		operator = "kubectl delete -n NS --cascade=foreground deployment/operator rolebinding/operator"
		topic    = "kubectl delete -n NS --wait=false topic/orders"
		settings = "kubectl delete -n NS configmap/settings"
		records  = "sh.helm.release"
	)
	with := func(neighbors ...neighbor) []neighbor { return neighbors }
	return []disaster{
		{name: "generated again", neighbors: with(generator), commands: []string{"kubectl delete secret/notice-sale -n NS"}, selects: "secret/notice-sale -n NS"},
		{
			name: "synchronized again", selects: "namespaces/NS --force", differs: []string{"/spec/clusterIP", "is new"},
			commands: []string{
				"kubectl delete namespace NS", "helm install records " + chart + " --create-namespace -n NS",
				"kubectl apply -f testdata/shop.yaml -n NS", "kubectl label configmap/settings later=yes -n NS",
			},
		},
		{name: "upgrade", commands: []string{upgrade}, selects: "-n NS", differs: []string{records}},
		{name: "operator gone", neighbors: with(finalizer), commands: []string{operator, topic}, selects: "-n NS", stuck: true},
		{name: "bound volume", neighbors: with(driver), commands: []string{"kubectl delete pv/VOLUME --wait=false"}, selects: "pv/VOLUME", stuck: true},

		{name: "failed upgrade", commands: []string{"! " + upgrade + " --wait --timeout=2s"}, selects: "statefulset/records -n NS notice/records", differs: []string{records}},
		{
			name: "upgrade, by label", commands: []string{upgrade}, differs: []string{records},
			selects: "-l app.kubernetes.io/managed-by=Helm -n NS",
		},
		{name: "operator and webhook gone", neighbors: with(finalizer, deadWebhook), commands: []string{operator, topic}, selects: "-n NS", stuck: true},
		{name: "webhook gone", neighbors: with(deadWebhook), commands: []string{"kubectl delete namespace NS"}, selects: "namespaces/NS"},
		{name: "webhook denies", neighbors: with(strictWebhook), commands: []string{settings}, selects: "-n NS"},
		{
			name: "claims in use", neighbors: with(driver, scheduler), selects: "pvc -n NS", stuck: true, differs: []string{"is Retain"},
			commands: []string{"kubectl delete pvc/files pvc/data-db-1 -n NS --wait=false"},
		},
		{
			name: "namespace with all neighbors", neighbors: with(finalizer, deadWebhook, driver, scheduler), selects: "namespaces/NS", stuck: true,
			commands: []string{"kubectl delete namespace NS --wait=false"}, differs: []string{"is Retain"},
		},
	}
}

const alwaysPlayed = 5

// neighbor adds a program to the namespace of a round. It fails the test if it gets to destroy data.
type neighbor func(*scene)

// playWithNeighbors runs undo live after a disaster, and follows its advice to the end.
func (r *round) playWithNeighbors(t *testing.T) {
	r.install(t)
	s := &scene{world: r.world, t: t, namespace: r.namespace}
	for _, start := range r.neighbors {
		start(s)
	}
	r.before = r.settled(t)
	for _, command := range r.commands {
		r.do(t, command)
	}
	if !r.stuck {
		r.settled(t)
	}
	dir := t.TempDir()
	first := r.OnNode(t, dir, r.plugin, append([]string{"undo", "live", "--local", "--encryption-provider-config", r.keys}, r.words(r.selects)...)...)
	if r.stuck && first.Code != incomplete {
		t.Errorf("the dry run does not fail, although a deletion cannot end: %s", first)
	}
	if outputs := r.followAdvice(t, dir, first); strings.Contains(outputs, "from the middle of a Helm operation") {
		t.Error("the moment is inside an operation of Helm")
	}
	r.requireWhole(t)
}

// watch calls act with the current state of an object, or with nil if it does not exist, until the test ends.
func (s *scene) watch(resource schema.GroupVersionResource, namespace, name string, act func(context.Context, *unstructured.Unstructured)) {
	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx := s.t.Context(); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			if o, err := s.Dynamic.Resource(resource).Namespace(namespace).Get(ctx, name, metav1.GetOptions{}); err == nil || apierrors.IsNotFound(err) {
				act(ctx, o)
			}
		}
	})
}

// generator creates the Secret of a Notice again, with another password.
func generator(s *scene) {
	s.await("get secrets", "notice-sale")
	again := strings.Replace(s.k("get secret/notice-sale -o json"), `"password": "`, `"password": "bmV3`, 1)
	again = regexp.MustCompile(`"resourceVersion": "\d+",`).ReplaceAllString(again, "")
	s.watch(corev1.SchemeGroupVersion.WithResource("secrets"), s.namespace, "notice-sale", func(ctx context.Context, o *unstructured.Unstructured) {
		if o == nil {
			_ = s.create(ctx, "secrets", again) // it is repeated
		}
	})
}

// finalizer is an operator that deletes the messages of a deleted Topic when it starts.
func finalizer(s *scene) {
	s.k("create serviceaccount operator")
	s.k("create role operator --verb=patch --resource=topics.lab.test")
	s.k("create rolebinding operator --role=operator --serviceaccount=NS:operator")
	s.apply(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: operator}, spec: {selector: {matchLabels: {app: operator}},
  template: {metadata: {labels: {app: operator}}, spec: {serviceAccountName: operator, containers: [{name: a, image: a}]}}}}`)
	s.k(`patch topic/orders --type=merge -p {"metadata":{"finalizers":["lab.test/delete-messages"]}}`)
	running := s.k("get deployment/operator -o jsonpath={.metadata.uid}")
	topics := s.Dynamic.Resource(schema.GroupVersionResource{Group: "lab.test", Version: "v1", Resource: "topics"}).Namespace(s.namespace)
	s.watch(appsv1.SchemeGroupVersion.WithResource("deployments"), s.namespace, "operator", func(ctx context.Context, o *unstructured.Unstructured) {
		if o == nil || string(o.GetUID()) == running {
			return
		}
		running = string(o.GetUID())
		if topic, err := topics.Get(ctx, "orders", metav1.GetOptions{}); err == nil && topic.GetDeletionTimestamp() != nil {
			s.t.Error("the restored operator has deleted the messages")
		}
	})
}

// driver gives the volume of the claim files the policy Delete, and deletes its data if it is released with that.
func driver(s *scene) {
	s.await("get pvc/files", "Bound")
	name := s.k("get pvc/files -o jsonpath={.spec.volumeName}")
	s.k("patch pv/" + name + ` -p {"spec":{"persistentVolumeReclaimPolicy":"Delete"}}`)
	endangered := true
	s.watch(corev1.SchemeGroupVersion.WithResource("persistentvolumes"), "", name, func(_ context.Context, o *unstructured.Unstructured) {
		if o != nil {
			endangered = field(o, "spec", "persistentVolumeReclaimPolicy") == "Delete"
		}
		if endangered && (o == nil || field(o, "status", "phase") == "Released") {
			s.t.Error("the driver has deleted the data")
		}
	})
}

// scheduler binds two pods with claims to a node whose kubelet is gone.
func scheduler(s *scene) {
	s.apply(`{apiVersion: v1, kind: Node, metadata: {name: NS}}`)
	s.await("get pods", "db-1")
	s.await("get pods", "web-")
	for _, pod := range []string{"db-1", s.k("get pods -l app=web -o jsonpath={.items[0].metadata.name}")} {
		binding := `{"apiVersion": "v1", "kind": "Binding", "metadata": {"name": "` + pod + `"}, "target": {"name": "NS"}}`
		s.Must(s.t, s.expand(binding), "kubectl", "create", "--validate=false", "-n", s.namespace, "-f", "-")
	}
}

// webhooks sends the ConfigMap settings and the changes of Topics to a server.
func (s *scene) webhooks(server string, kinds ...string) {
	for _, kind := range kinds {
		s.apply(fmt.Sprintf(`{apiVersion: admissionregistration.k8s.io/v1, kind: %sWebhookConfiguration, metadata: {name: NS}, webhooks: [{
  name: %s.NS.test, sideEffects: None, admissionReviewVersions: [v1], clientConfig: %s,
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: NS}}, matchConditions: [{name: few, expression: "request.name in ['settings', 'orders']"}],
  rules: [{apiGroups: ["", lab.test], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [configmaps, topics]}]}]}`, kind, strings.ToLower(kind), server))
	}
	s.await("create configmap settings --dry-run=server", "webhook")
}

func deadWebhook(s *scene) {
	s.webhooks("{service: {namespace: default, name: gone-NS}}", "Mutating", "Validating")
}

func strictWebhook(s *scene) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review struct{ Request struct{ UID string } }
		_ = json.NewDecoder(r.Body).Decode(&review) // without the UID, the API server reports a failure
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
			"response": {"uid": %q, "allowed": false, "status": {"message": "a label is missing"}}}`, review.Request.UID)
	}))
	s.t.Cleanup(server.Close)
	bundle := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	bundle = strings.ReplaceAll(bundle, "NS", `N\x53`) // apply would expand it
	s.webhooks(fmt.Sprintf(`{url: %q, caBundle: "%s"}`, server.URL, bundle), "Validating")
	s.await("create configmap settings --dry-run=server", "a label is missing")
}
