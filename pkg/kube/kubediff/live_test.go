package kubediff

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// api is a fake API server for the comparison. It can fail in ways that a real one cannot be made to, such
// as to expire a list between two pages.
type api struct {
	t       *testing.T
	answers map[string]any
	expired atomic.Bool // the second page of ConfigMaps has been requested once
}

func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := r.URL.Path
	if token := r.URL.Query().Get("continue"); token != "" {
		path += "?" + token
		if a.expired.CompareAndSwap(false, true) {
			a.write(w, 410, status(410, "Expired"))
			return
		}
	}
	switch answer, found := a.answers[path]; {
	case path == "/api/v1/secrets":
		a.write(w, 403, status(403, "Forbidden"))
	case path == "/apis/example.com/v1/gadgets": // its conversion webhook is down
		a.write(w, 500, status(500, "InternalError"))
	case !found:
		a.write(w, 404, status(404, "NotFound"))
	default:
		a.write(w, 200, answer)
	}
}

func (a *api) write(w http.ResponseWriter, code int, answer any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	if err := json.NewEncoder(w).Encode(answer); err != nil {
		a.t.Error(err)
	}
}

type m = map[string]any

func status(code int, reason string) m {
	return m{"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "reason": reason, "message": reason}
}

func resources(gv string, names ...string) m {
	var list []m
	for _, n := range names {
		kind := map[string]string{"configmaps": "ConfigMap", "secrets": "Secret", "deployments": "Deployment", "pods": "PodMetrics", "widgets": "Widget", "gadgets": "Gadget", "componentstatuses": "ComponentStatus"}[n]
		verbs := []string{"create", "get", "list"}
		if n == "componentstatuses" {
			verbs = verbs[1:]
		}
		list = append(list, m{"name": n, "kind": kind, "namespaced": true, "verbs": verbs})
	}
	return m{"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": gv, "resources": append(list, m{"name": "configmaps/status", "kind": "ConfigMap", "verbs": []string{"list", "create"}})}
}

func group(name string, versions ...string) m {
	var list []m
	for _, v := range versions {
		list = append(list, m{"groupVersion": name + "/" + v, "version": v})
	}
	return m{"name": name, "versions": list, "preferredVersion": list[0]}
}

func objects(more string, items ...m) m {
	return m{"kind": "List", "apiVersion": "v1", "metadata": m{"continue": more, "resourceVersion": "99"}, "items": items}
}

func live(name string, rv int, data string) m {
	return m{"kind": "ConfigMap", "apiVersion": "v1", "metadata": m{"name": name, "namespace": "shop", "resourceVersion": fmt.Sprint(rv)}, "data": m{"a": data}}
}

func widget(version, name, size string, rv int) m {
	return m{"kind": "Widget", "apiVersion": "example.com/" + version, "metadata": m{"name": name, "namespace": "shop", "resourceVersion": fmt.Sprint(rv)}, "size": size}
}

func TestLive(t *testing.T) {
	t.Parallel()
	// values are the objects in the snapshot, from revision 2 on.
	var values []fixture.Value
	store := func(key string, o m) {
		b, err := json.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		values = append(values, fixture.Value{Key: key, Value: b})
	}
	for _, name := range []string{"deleted", "kept", "same", "touched"} { // 2 to 5
		store("/registry/configmaps/shop/"+name, live(name, 0, "old"))
	}
	store("/registry/secrets/shop/s", m{"kind": "Secret", "apiVersion": "v1", "metadata": m{"name": "s"}})
	store("/registry/example.com/widgets/shop/w", widget("v1", "w", "1", 0))
	store("/registry/gone.example.com/things/shop/t", m{"kind": "Thing", "apiVersion": "gone.example.com/v1", "metadata": m{"name": "t"}})
	store("/registry/apiextensions.k8s.io/customresourcedefinitions/things.gone.example.com",
		m{"kind": "CustomResourceDefinition", "apiVersion": "apiextensions.k8s.io/v1"})
	aggregated := []string{ // their servers answer, are down, or are no longer registered
		"metrics.k8s.io/metrics.k8s.io/pods", "down.example.com/down.example.com/flunders", "down.example.com/fischers",
		"removed.example.com/removed.example.com/flunders", "server.example.com/down.example.com/flunders",
		"server/flunders",
	}
	for _, dir := range aggregated {
		store("/registry/"+dir+"/shop/f", m{"kind": "Flunder", "apiVersion": "down.example.com/v1"})
	}
	store("/registry/leases/shop/l", m{"kind": "Lease", "apiVersion": "coordination.k8s.io/v1", "metadata": m{"name": "l"}})
	store("/registry/masterleases/10.0.0.1", m{"kind": "Endpoints", "apiVersion": "v1", "metadata": m{}})
	path := filepath.Join(t.TempDir(), "snapshot.db")
	if err := fixture.Write(path, fixture.Options{Bytes: 10_000, Also: values}); err != nil {
		t.Fatal(err)
	}

	server := httptest.NewServer(&api{t: t, answers: map[string]any{
		"/api":                 m{"kind": "APIVersions", "versions": []string{"v1"}},
		"/apis":                m{"kind": "APIGroupList", "apiVersion": "v1", "groups": []m{group("example.com", "v2", "v1"), group("metrics.k8s.io", "v1"), group("down.example.com", "v1")}},
		"/api/v1":              resources("v1", "configmaps", "secrets", "componentstatuses"),
		"/apis/example.com/v2": resources("example.com/v2", "widgets"), "/apis/example.com/v1": resources("example.com/v1", "gadgets", "widgets"),
		"/apis/metrics.k8s.io/v1": resources("metrics.k8s.io/v1", "pods"),
		"/apis/apiregistration.k8s.io/v1/apiservices": objects("",
			m{"kind": "APIService", "apiVersion": "apiregistration.k8s.io/v1", "metadata": m{"name": "a"}, "spec": m{"group": "metrics.k8s.io", "version": "v1", "service": m{"name": "metrics"}}},
			m{"kind": "APIService", "apiVersion": "apiregistration.k8s.io/v1", "metadata": m{"name": "b"}, "spec": m{"group": "", "version": "v1"}}),
		"/api/v1/configmaps":           objects("next", live("kept", 50, "new"), live("later", 51, "new"), live("kube-root-ca.crt", 54, "made")),
		"/api/v1/configmaps?next":      objects("", live("same", 4, "old"), live("touched", 52, "old")),
		"/apis/example.com/v1/widgets": objects("", widget("v1", "w", "2", 53)),
		"/apis/example.com/v2/widgets": objects("", widget("v2", "w", "2", 53)),
	}})
	t.Cleanup(server.Close)
	config := &rest.Config{Host: server.URL, Timeout: 20 * time.Second}
	d, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	f, err := snapshot.OpenContext(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	view, err := f.Keyspace()
	if err != nil {
		t.Fatal(err)
	}
	index, err := kubeobject.Open(t.Context(), view, kubeobject.Options{})
	if err != nil {
		t.Fatal(err)
	}
	names, err := index.Names()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	skipped, err := Live{d, client}.Compare(t.Context(), index, names, Options{Fields: true}, func(c Change) error {
		line := fmt.Sprint(c.Op, " ", c.Resource, " ", c.Name)
		for _, f := range c.Fields {
			line += fmt.Sprint(" ", f.Path, " ", f.Was, " ", f.Will)
		}
		got = append(got, line)
		return nil
	})
	want := []string{
		"restore configmaps deleted", `change configmaps kept data.a "new" "old"`, "remove configmaps kube-root-ca.crt", "remove configmaps later",
		"restore things.gone.example.com t",
		`change widgets.example.com w size "2" "1"`,
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v\n%s", err, diff)
	}
	got = nil
	_, err = Live{d, client}.Compare(t.Context(), index, names, Options{Spec: true}, func(c Change) error {
		if !c.Noise {
			got = append(got, c.Name)
		}
		return nil
	})
	if diff := cmp.Diff([]string{"deleted", "kept", "later", "t", "w"}, got); diff != "" || err != nil {
		t.Errorf("with Options.Spec: %v\n%s", err, diff)
	}
	if len(skipped) != 4+len(aggregated) { // the CRDs, the Secrets, the gadgets, and the group whose server is down
		t.Errorf("%v", skipped)
	}
}

// TestLivePages checks that large objects are read in small pages, and that equal revisions do not hide a difference.
func TestLivePages(t *testing.T) {
	t.Parallel()
	var values []fixture.Value
	for i := range 40 {
		text, err := json.Marshal(live(fmt.Sprint(i), 0, strings.Repeat("x", 250_000*(i/39))))
		kit.Must(t, err)
		values = append(values, fixture.Value{Key: fmt.Sprint("/registry/configmaps/shop/", i), Value: text})
	}
	path := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(path, fixture.Options{Bytes: 10_000, Also: values}))
	f, err := snapshot.OpenContext(t.Context(), path)
	kit.Must(t, err)
	defer f.Close()
	view, err := f.Keyspace()
	kit.Must(t, err)
	index, err := kubeobject.Open(t.Context(), view, kubeobject.Options{})
	kit.Must(t, err)
	const list = "/api/v1/namespaces/shop/configmaps"
	for _, changed := range []int{0, 9} {
		a := &api{t: t, answers: m{
			"/api": m{"kind": "APIVersions", "versions": []string{"v1"}}, "/apis": m{"kind": "APIGroupList", "apiVersion": "v1"},
			"/api/v1": resources("v1", "configmaps"), "/apis/apiregistration.k8s.io/v1/apiservices": objects(""),
		}}
		var items []m
		for i := range values {
			o := live(fmt.Sprint(i), 2+i, strings.Repeat("x", 250_000*(i/39)))
			if i < changed {
				o = live(fmt.Sprint(i), 2+i, "new")
			}
			items = append(items, o)
		}
		a.answers[list] = objects("", items...)
		var limits []string
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == list {
				limits = append(limits, r.URL.Query().Get("limit"))
			}
			a.ServeHTTP(w, r)
		}))
		config := &rest.Config{Host: server.URL, QPS: -1}
		var tally Tally
		_, err := Live{discovery.NewDiscoveryClientForConfigOrDie(config), dynamic.NewForConfigOrDie(config)}.
			Compare(t.Context(), index, kubeobject.BuiltinNames(), Options{Namespace: "shop"}, func(c Change) error { tally.Add(c); return nil })
		if server.Close(); err != nil || tally.Total() != (Counts{Alter: changed}) || strings.Join(limits, " ") != "33" {
			t.Errorf("%d changes: %+v, lists with the limits %v: %v", changed, tally.Total(), limits, err)
		}
	}
}
