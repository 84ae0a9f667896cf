package undo

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
)

// TestPatch checks that the fields which depend on the live cluster stay when an object is replaced: the
// claim of a volume, the volume of a claim, the address of a Service, the node of a pod, and owners.
func TestPatch(t *testing.T) {
	t.Parallel()
	labels := func(app, uid string) map[string]any {
		return map[string]any{
			"name": "x", "uid": uid, "resourceVersion": uid + "1", "labels": map[string]any{"app": app},
			"ownerReferences": []any{map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "name": "boss", "uid": "of " + uid}},
		}
	}
	spec := func(fields map[string]any) map[string]any { return map[string]any{"spec": fields} }
	for _, tc := range []struct {
		version, kind string
		was, is       map[string]any
	}{
		{"v1", "PersistentVolume", map[string]any{"claimRef": map[string]any{"namespace": "shop", "name": "a", "uid": "1"}}, map[string]any{"claimRef": map[string]any{"namespace": "evil", "name": "b", "uid": "2"}}},
		{"v1", "PersistentVolumeClaim", map[string]any{"volumeName": "a"}, map[string]any{"volumeName": "b"}},
		{"v1", "Service", map[string]any{"clusterIP": "10.0.0.1", "clusterIPs": []any{"10.0.0.1"}}, map[string]any{"clusterIP": "10.0.0.2", "clusterIPs": []any{"10.0.0.2"}}},
		{"v1", "Pod", map[string]any{"nodeName": "a"}, map[string]any{"nodeName": "b"}},
	} {
		i := &Item{object: object(tc.version, tc.kind, labels("old", "1"), spec(tc.was)), live: object(tc.version, tc.kind, labels("new", "2"), spec(tc.is), map[string]any{"status": map[string]any{"phase": "Bound"}})}
		asNew(i.object)
		if diff := cmp.Diff([]string{"metadata.labels.app"}, i.differs()); diff != "" {
			t.Errorf("%s: -want +got\n%s", tc.kind, diff)
		}
		text, err := patchOf(i)
		if err != nil {
			t.Fatal(err)
		}
		var got map[string]any
		if err := json.Unmarshal(text, &got); err != nil {
			t.Fatal(err)
		}
		want := map[string]any{"metadata": map[string]any{"labels": map[string]any{"app": "old"}}}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: -want +got\n%s", tc.kind, diff)
		}
	}
}

// TestPatchBesideOthers checks that only the entries of users are restored in maps and lists that
// controllers write, too. This includes the annotation of kubectl apply, which does not count as a
// difference by itself.
func TestPatchBesideOthers(t *testing.T) {
	t.Parallel()
	const applied, revision = "kubectl.kubernetes.io/last-applied-configuration", "deployment.kubernetes.io/revision"
	with := func(annotations map[string]any, taints ...any) *unstructured.Unstructured {
		return object("v1", "Node", map[string]any{"name": "x", "annotations": annotations}, map[string]any{"spec": map[string]any{"taints": taints}})
	}
	taint := func(key string) any { return map[string]any{"key": key, "effect": "NoSchedule"} }
	for name, tc := range map[string]struct {
		was, is *unstructured.Unstructured
		want    map[string]any
		taints  []any
	}{
		"one was added":     {with(map[string]any{applied: "1"}), with(map[string]any{applied: "1", revision: "7", "a": "b"}), map[string]any{"a": nil}, nil},
		"applied since":     {with(map[string]any{applied: "1", "a": "b"}), with(map[string]any{applied: "2", revision: "7"}), map[string]any{applied: "1", "a": "b"}, nil},
		"not applied then":  {with(nil), with(map[string]any{applied: "2", revision: "7"}), map[string]any{applied: nil}, nil},
		"a taint was added": {with(nil), with(nil, taint("mine"), taint("node.kubernetes.io/not-ready")), nil, []any{taint("node.kubernetes.io/not-ready")}},
	} {
		i := &Item{object: tc.was, live: tc.is}
		asNew(i.object)
		text, err := patchOf(i)
		if err != nil {
			t.Fatal(err)
		}
		var got struct {
			Metadata struct{ Annotations map[string]any }
			Spec     struct{ Taints []any }
		}
		if err := json.Unmarshal(text, &got); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tc.want, got.Metadata.Annotations); diff != "" {
			t.Errorf("%s: -want +got\n%s", name, diff)
		}
		if diff := cmp.Diff(tc.taints, got.Spec.Taints); diff != "" {
			t.Errorf("%s: taints: -want +got\n%s", name, diff)
		}
	}
}

// TestPatchOfSelectors checks that the selectors of a pod stay as the API server has completed them, because
// they cannot be changed.
func TestPatchOfSelectors(t *testing.T) {
	t.Parallel()
	pod := func(labels map[string]any) *unstructured.Unstructured {
		return object("v1", "Pod", map[string]any{"name": "x", "labels": labels}, map[string]any{"spec": map[string]any{
			"topologySpreadConstraints": []any{map[string]any{"matchLabelKeys": []any{"app"}, "labelSelector": map[string]any{"matchExpressions": []any{map[string]any{"key": "app", "operator": "In", "values": []any{"a"}}}}}},
		}})
	}
	i := &Item{object: pod(map[string]any{"app": "a"}), live: pod(map[string]any{"app": "a", "b": "c"})}
	asNew(i.object)
	text, err := patchOf(i)
	if err != nil || strings.Contains(string(text), "spec") || !strings.Contains(string(text), `"b":null`) {
		t.Errorf("%s, %v", text, err)
	}
}

// TestReplaceOftenWritten checks that an object can be replaced although a controller writes it all the
// time.
func TestReplaceOftenWritten(t *testing.T) {
	t.Parallel()
	const conflicts = 5
	version := 1
	live := func() *unstructured.Unstructured {
		return object("v1", "ConfigMap", map[string]any{"name": "busy", "uid": "u", "resourceVersion": fmt.Sprint(version)},
			map[string]any{"data": map[string]any{"colour": "red", "ticks": fmt.Sprint(version)}})
	}
	var sent map[string]any
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any = live()
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodPatch {
			if err := json.NewDecoder(r.Body).Decode(&sent); err != nil {
				t.Error(err)
			}
			if version <= conflicts { // another client was faster
				version++
				w.WriteHeader(http.StatusConflict)
				answer = map[string]any{"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 409, "reason": "Conflict"}
			}
		}
		if err := json.NewEncoder(w).Encode(answer); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	client, err := dynamic.NewForConfig(&rest.Config{Host: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	i := &Item{live: live(), object: object("v1", "ConfigMap", map[string]any{"name": "busy"}, map[string]any{"data": map[string]any{"colour": "green"}})}
	i.Name = "busy"
	if _, err := i.replace(t.Context(), client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}), nil); err != nil {
		t.Fatal(err)
	}
	want := map[string]any{"data": map[string]any{"colour": "green", "ticks": nil}, "metadata": map[string]any{"uid": "u", "resourceVersion": fmt.Sprint(conflicts + 1)}}
	if diff := cmp.Diff(want, sent); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

func patchOf(i *Item) ([]byte, error) {
	will := i.live.DeepCopy()
	if err := i.restore(will); err != nil {
		return nil, err
	}
	patch, _ := mergePatch(i.live.Object, will.Object)
	return json.Marshal(patch)
}

// TestPatchOfNumbers checks that integers above 2^53 stay exact.
func TestPatchOfNumbers(t *testing.T) {
	t.Parallel()
	topic := func(keep, share int64) *unstructured.Unstructured {
		return object("example.com/v1", "Topic", map[string]any{"name": "x"}, map[string]any{"spec": map[string]any{
			"keep": keep, "same": int64(1<<53 + 1), "readers": []any{map[string]any{"id": int64(1<<53 + 1), "share": share}},
		}})
	}
	text, err := patchOf(&Item{object: topic(1<<63-1, 1), live: topic(1<<63-2, 2)})
	if want := `{"spec":{"keep":9223372036854775807,"readers":[{"id":9007199254740993,"share":1}]}}`; err != nil || string(text) != want {
		t.Errorf("%s, %v", text, err)
	}
}
