package undo

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/restmapper"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// TestServe converts objects that are stored in a version which is no longer served.
func TestServe(t *testing.T) {
	t.Parallel()
	type m = map[string]any
	strategy := "None"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		crd := object("apiextensions.k8s.io/v1", "CustomResourceDefinition", m{"name": "widgets.example.com"}, m{"spec": m{"conversion": m{"strategy": strategy}}})
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(crd); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	c := clusterAt(t, server.URL)
	var served []*restmapper.APIGroupResources
	for group, kind := range map[string]string{
		"networking.k8s.io": "Ingress", "storage.k8s.io": "VolumeAttributesClass", "example.com": "Widget", "apiextensions.k8s.io": "CustomResourceDefinition",
	} {
		v1 := metav1.GroupVersionForDiscovery{GroupVersion: group + "/v1", Version: "v1"}
		served = append(served, &restmapper.APIGroupResources{
			Group:              metav1.APIGroup{Name: group, Versions: []metav1.GroupVersionForDiscovery{v1}, PreferredVersion: v1},
			VersionedResources: map[string][]metav1.APIResource{"v1": {{Name: "things", Kind: kind}}},
		})
	}
	c.mapper = restmapper.NewDiscoveryRESTMapper(served)
	for name, tc := range map[string]struct {
		version, kind, strategy string
		more                    m
		want                    string // "": it cannot be converted
	}{
		"a served version":  {"networking.k8s.io/v1", "Ingress", "", m{}, "networking.k8s.io/v1"},
		"the same fields":   {"storage.k8s.io/v1beta1", "VolumeAttributesClass", "", m{"driverName": "a", "parameters": m{"iops": "7"}}, "storage.k8s.io/v1"},
		"different fields":  {"storage.k8s.io/v1beta1", "VolumeAttributesClass", "", m{"driver": "a"}, ""},
		"converted fields":  {"extensions/v1beta1", "Ingress", "", m{"spec": m{"backend": m{"serviceName": "web", "servicePort": int64(80)}}}, "networking.k8s.io/v1"},
		"a custom resource": {"example.com/v1alpha1", "Widget", "None", m{"spec": m{"size": int64(7)}}, "example.com/v1"},
		"with a webhook":    {"example.com/v1alpha1", "Widget", "Webhook", m{"spec": m{"size": int64(7)}}, ""},
		"a removed kind":    {"example.org/v1", "Gizmo", "", m{}, "example.org/v1"}, // the API server refuses it later
	} {
		strategy = tc.strategy
		c.answers.Clear()
		i := &Item{object: object(tc.version, tc.kind, m{"name": "x"}, tc.more), managed: []metav1.ManagedFieldsEntry{{Manager: "git", APIVersion: tc.version}}}
		i.Resource = schema.GroupResource{Group: strings.Replace(path.Dir(tc.version), "extensions", "networking.k8s.io", 1), Resource: "things"}
		if tc.strategy != "" {
			i.crd = kubeobject.Path{Resource: item("customresourcedefinitions.apiextensions.k8s.io", "", false).Resource, Name: "widgets.example.com"}
		}
		err := c.serve(t.Context(), i)
		if err != nil && !isAnswer(err) || (err == nil) != (tc.want != "") {
			t.Errorf("%s: %v", name, err)
		}
		if err == nil && (i.object.GetAPIVersion() != tc.want || i.managed[0].APIVersion != tc.want) {
			t.Errorf("%s: %s, managed in %s", name, i.object.GetAPIVersion(), i.managed[0].APIVersion)
		}
	}
}

// TestKnownMinor checks that knownMinor follows go.mod.
func TestKnownMinor(t *testing.T) {
	t.Parallel()
	modules, err := os.ReadFile("../../../go.mod")
	if err != nil || !strings.Contains(string(modules), fmt.Sprintf("k8s.io/api v0.%d.", knownMinor)) {
		t.Errorf("knownMinor is not the version of k8s.io/api: %v", err)
	}
}
