package undo

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

func invalid(kind string, causes ...*field.Error) error {
	return apierrors.NewInvalid(schema.GroupKind{Kind: kind}, "web", causes)
}

// TestAddresses checks that only addresses and ports are dropped that are in use or out of range.
func TestAddresses(t *testing.T) {
	t.Parallel()
	spec := field.NewPath("spec")
	address := field.Invalid(spec.Child("clusterIPs"), "10.0.0.1", "failed to allocate IP 10.0.0.1: provided IP is already allocated")
	range_ := field.Invalid(spec.Child("clusterIPs"), "10.0.0.1", "failed to allocate IP 10.0.0.1: the provided IP is not in the valid range")
	port := field.Invalid(spec.Child("ports").Index(0).Child("nodePort"), 30000, "provided port is already allocated")
	checks := apierrors.NewInternalError(errors.New("failed to allocate requested HealthCheck NodePort 30001: provided port is already allocated"))
	const all = "clusterIP clusterIPs healthCheckNodePort nodePort"
	for name, tc := range map[string]struct {
		err  error
		left string
	}{
		"the address is in use":       {invalid("Service", address), "healthCheckNodePort nodePort"},
		"the address is out of range": {invalid("Service", range_), "healthCheckNodePort nodePort"},
		"the port is in use":          {invalid("Service", port), "clusterIP clusterIPs healthCheckNodePort"},
		"both":                        {invalid("Service", address, port), "healthCheckNodePort"},
		"the port of health checks":   {checks, "clusterIP clusterIPs nodePort"},
		"another error":               {invalid("Service", field.Required(spec.Child("ports"), "")), all},
		"not an answer of a server":   {errors.New("already allocated"), all},
	} {
		web := object("v1", "Service", nil, map[string]any{"spec": map[string]any{
			"clusterIP": "10.0.0.1", "clusterIPs": []any{"10.0.0.1"}, "healthCheckNodePort": int64(30001),
			"ports": []any{map[string]any{"port": int64(80), "nodePort": int64(30000)}},
		}})
		dropped := len(dropAddress(web, tc.err)) > 0
		var left []string
		for _, f := range []string{"clusterIP", "clusterIPs", "healthCheckNodePort"} {
			if _, found, _ := unstructured.NestedFieldNoCopy(web.Object, "spec", f); found {
				left = append(left, f)
			}
		}
		ports, _, _ := unstructured.NestedSlice(web.Object, "spec", "ports")
		if p, _ := ports[0].(map[string]any); p["nodePort"] != nil {
			left = append(left, "nodePort")
		}
		if got := strings.Join(left, " "); got != tc.left || dropped != (tc.left != all) {
			t.Errorf("%s: %q remains, dropped %t", name, got, dropped)
		}
	}
}

// TestReasonIsSilent checks that reason omits the values that an API server quotes (invariant I10).
func TestReasonIsSilent(t *testing.T) {
	t.Parallel()
	got := reason(invalid("Job", field.Invalid(field.NewPath("spec", "template"), "hunter2", "field is immutable")))
	if strings.Contains(got, "hunter2") || !strings.Contains(got, "spec.template (FieldValueInvalid)") {
		t.Errorf("%q", got)
	}
	// Most failures are caused by a webhook whose pods do not exist.
	webhook := apierrors.NewInternalError(errors.New(`failed calling webhook "policy.example.com": no endpoints available`))
	if got := reason(webhook); !strings.Contains(got, "policy.example.com") {
		t.Errorf("%q", got)
	}
	if got := reason(errors.New(strings.Repeat("x", 10_000))); len(got) > 400 {
		t.Errorf("%d bytes", len(got))
	}
}

// TestSend checks that a dry run does not change an item: an address that is only refused in the dry run is
// used later. It also checks that the managers of the fields are restored.
func TestSend(t *testing.T) {
	t.Parallel()
	type m = map[string]any
	refused := apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, "web", field.ErrorList{
		field.Invalid(field.NewPath("spec", "clusterIPs"), "10.0.0.1", "failed to allocate IP 10.0.0.1: the provided IP is not in the valid range"),
	}).Status()
	refused.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	var made, managed any
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body m
		if r.Method != http.MethodGet {
			if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
				t.Error(err)
			}
		}
		spec, _ := body["spec"].(m)
		var answer any = body
		switch dry := r.URL.Query().Get("dryRun") != ""; {
		case r.URL.Path == "/api":
			answer = m{"kind": "APIVersions", "versions": []string{"v1"}}
		case r.URL.Path == "/apis":
			answer = m{"kind": "APIGroupList", "apiVersion": "v1"}
		case r.URL.Path == "/api/v1":
			answer = m{"kind": "APIResourceList", "groupVersion": "v1", "resources": []m{{"name": "services", "kind": "Service", "namespaced": true, "verbs": []string{"create"}}}}
		case dry && spec["clusterIP"] != nil:
			answer = refused
		case r.Method == http.MethodPost && !dry:
			made = spec["clusterIP"]
		case r.Method == http.MethodPatch:
			meta, _ := body["metadata"].(m)
			managed, answer = meta["managedFields"], m{"apiVersion": "v1", "kind": "Service", "metadata": meta}
		}
		w.Header().Set("Content-Type", "application/json")
		if _, bad := answer.(metav1.Status); bad {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
		if err := json.NewEncoder(w).Encode(answer); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	c := clusterAt(t, server.URL)
	if err := c.learn(); err != nil {
		t.Fatal(err)
	}
	web := object("v1", "Service", m{"name": "web", "namespace": "shop"}, m{"spec": m{"clusterIP": "10.0.0.1"}})
	i := &Item{Action: Create, object: web, managed: []metav1.ManagedFieldsEntry{{Manager: "git", Operation: metav1.ManagedFieldsOperationApply}}}
	for _, dry := range []bool{true, false} {
		if err := c.send(t.Context(), i, dry); err != nil || len(i.Notes) != map[bool]int{true: 1}[dry] {
			t.Errorf("dry run %t: %v, %q", dry, err, i.Notes)
		}
	}
	if err := c.complete(t.Context(), i); err != nil {
		t.Fatal(err)
	}
	if made != "10.0.0.1" {
		t.Errorf("the address is %v", made)
	}
	if got := fmt.Sprint(managed); !strings.Contains(got, "manager:git") {
		t.Errorf("the fields are managed by %s", got)
	}
}
