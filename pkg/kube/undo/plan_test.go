package undo

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// api is a fake API server that returns objects, and accepts all objects in a dry run. Unlike a real API
// server, it can keep objects in the state of being deleted.
type api struct {
	t       *testing.T
	objects map[string]any // by path
}

func (a api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	answer, found := a.objects[r.URL.Path]
	if r.Method == http.MethodPost {
		if r.URL.Query().Get("dryRun") == "" {
			a.t.Errorf("%s is not a dry run", r.URL)
		}
		answer, found = map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": "made"}}, true
	}
	if !found {
		w.WriteHeader(http.StatusNotFound)
		answer = map[string]any{"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 404, "reason": "NotFound"}
	}
	if err := json.NewEncoder(w).Encode(answer); err != nil {
		a.t.Error(err)
	}
}

// living returns a cluster with a fake API server. objects contains additional fields of the objects by
// RESOURCE/NAMESPACE/NAME.
func living(t *testing.T, objects map[string]map[string]any) *Cluster {
	t.Helper()
	type m = map[string]any
	resource := func(name, kind string, namespaced bool) m {
		return m{"name": name, "kind": kind, "namespaced": namespaced, "verbs": []string{"create", "get", "list"}}
	}
	kinds := map[string]string{"namespaces": "Namespace", "pods": "Pod", "configmaps": "ConfigMap", "replicasets": "ReplicaSet", "persistentvolumes": "PersistentVolume"}
	served := m{
		"/api":  m{"kind": "APIVersions", "versions": []string{"v1"}},
		"/apis": m{"kind": "APIGroupList", "apiVersion": "v1", "groups": []m{{"name": "apps", "versions": []m{{"groupVersion": "apps/v1", "version": "v1"}}}}},
		"/api/v1": m{"kind": "APIResourceList", "groupVersion": "v1", "resources": []m{
			resource("namespaces", "Namespace", false), resource("pods", "Pod", true), resource("configmaps", "ConfigMap", true),
			resource("persistentvolumes", "PersistentVolume", false), resource("persistentvolumeclaims", "PersistentVolumeClaim", true),
		}},
		"/apis/apps/v1": m{"kind": "APIResourceList", "groupVersion": "apps/v1", "resources": []m{resource("replicasets", "ReplicaSet", true)}},
	}
	served["/api/v1/persistentvolumes"] = m{"kind": "PersistentVolumeList", "apiVersion": "v1"}
	for path, o := range objects {
		words := strings.Split(path, "/")
		version, at := "v1", "/api/v1/"
		if words[0] == "replicasets" {
			version, at = "apps/v1", "/apis/apps/v1/"
		}
		meta := m{"name": words[len(words)-1], "uid": "now"}
		if len(words) == 3 {
			meta["namespace"] = words[1]
			at += "namespaces/" + words[1] + "/"
		}
		full := m{"apiVersion": version, "kind": kinds[words[0]], "metadata": meta}
		for k, v := range o {
			if k == "deletionTimestamp" {
				meta[k] = v
				continue
			}
			full[k] = v
		}
		served[at+words[0]+"/"+words[len(words)-1]] = full
	}
	server := httptest.NewServer(api{t, served})
	t.Cleanup(server.Close)
	return clusterAt(t, server.URL)
}

func clusterAt(t *testing.T, url string) *Cluster {
	t.Helper()
	config := &rest.Config{Host: url}
	d, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	c := NewCluster(d, client)
	c.AllowOtherCluster = true // the snapshots of these tests have no namespace kube-system
	return c
}

// TestPlanWhileThingsGo checks that objects which are being deleted do not block a plan. A controller
// recreates its pod, and the other objects are created after the deletion.
func TestPlanWhileThingsGo(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	s.put("namespaces/shop", "Namespace", "", "")
	s.put("replicasets/shop/r", "apps/v1:ReplicaSet", `"uid":"u"`, "")
	s.put("pods/shop/r-1", "Pod", ofReplicaSet, "")
	s.put("configmaps/shop/a", "ConfigMap", "", "")
	s.put("persistentvolumeclaims/shop/shelf", "PersistentVolumeClaim", `"uid":"c"`, `"spec":{"volumeName":"pv"}`)
	s.put("persistentvolumes/retained", "PersistentVolume", `"uid":"now"`, "")
	s.put("persistentvolumeclaims/shop/kept", "PersistentVolumeClaim", `"uid":"k"`, `"spec":{"volumeName":"retained"}`)
	snapshot := s.at(0)

	ending := map[string]any{"deletionTimestamp": "2026-01-02T00:00:00Z"}
	volume := func(claim, policy string) map[string]any {
		return map[string]any{"status": map[string]any{"phase": "Bound"}, "spec": map[string]any{
			"persistentVolumeReclaimPolicy": policy, "claimRef": map[string]any{"namespace": "shop", "name": claim, "uid": "x"},
		}}
	}
	for name, tc := range map[string]struct {
		lives map[string]map[string]any
		want  map[string]Action
	}{
		"a rollout": {
			map[string]map[string]any{"namespaces/shop": {}, "replicasets/shop/r": {}, "pods/shop/r-1": ending, "configmaps/shop/a": {}},
			map[string]Action{"r": Same, "r-1": Leave, "a": Same, "shelf": Fail, "retained": Create, "kept": Create},
		},
		"the namespace": {
			map[string]map[string]any{
				"namespaces/shop": ending, "replicasets/shop/r": {}, "pods/shop/r-1": ending, "configmaps/shop/a": {},
				"persistentvolumes/pv": volume("shelf", "Delete"), "persistentvolumes/retained": volume("kept", "Retain"),
			},
			map[string]Action{"shop": Create, "r": Create, "r-1": Leave, "a": Create, "shelf": Fail, "kept": Create},
		},
	} {
		plan, err := living(t, tc.lives).Plan(t.Context(), snapshot, within("shop", false), false, func(int, int) {})
		if err != nil {
			t.Fatal(err)
		}
		if len(plan.Items) != len(tc.want) {
			t.Errorf("%s: %d items, want %d", name, len(plan.Items), len(tc.want))
		}
		for _, i := range plan.Items {
			if i.Action != tc.want[i.Name] || (i.Doomed != "") != (i.Action == Fail && name == "the namespace") {
				t.Errorf("%s: %s is %s (%s), want %s", name, i.Name, i.Action, i.Reason, tc.want[i.Name])
			}
		}
	}
}

func item(resource, name string, isCustom bool, owners ...*Item) *Item {
	r := schema.ParseGroupResource(resource)
	i := &Item{Path: kubeobject.Path{Resource: r, Namespace: "shop", Name: name}, Action: Create, step: stepOf(r, isCustom)}
	for _, o := range owners {
		i.owners = append(i.owners, owner{OwnerReference: metav1.OwnerReference{Name: o.Name}, item: o})
		o.owned = append(o.owned, i)
	}
	return i
}

func names(items []*Item) (all []string) {
	for _, i := range items {
		all = append(all, i.Name)
	}
	return all
}

func TestOrder(t *testing.T) {
	t.Parallel()
	widget := item("widgets.example.com", "widget", true)
	deployment := item("deployments.apps", "deployment", false, widget)
	items := []*Item{
		item("validatingwebhookconfigurations.admissionregistration.k8s.io", "webhook", false),
		item("replicasets.apps", "set", false, deployment),
		deployment, widget,
		item("gadgets.example.com", "gadget", true),
		item("secrets", "password", false, widget), // its operator would generate another one
		item("services", "service", false),
		item("resourcequotas", "quota", false), // refuses everything until its controller has counted the objects
		item("persistentvolumeclaims", "data", false, widget),
		item("namespaces", "shop", false),
		item("customresourcedefinitions.apiextensions.k8s.io", "definition", false),
	}
	sort(items)
	var got []string
	for turn := range turns(items) {
		got = append(got, strings.Join(names(turn), "+"))
	}
	if want := "definition shop data password service gadget set deployment widget quota+webhook"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestOrderOfWhatOperatorsOwn checks that objects come after their namespace and CRD, even if these own them or have
// owners themselves.
func TestOrderOfWhatOperatorsOwn(t *testing.T) {
	t.Parallel()
	tenant := item("tenants.example.com", "tenant", true)
	home := item("namespaces", "shop", false, tenant)
	definition := item("customresourcedefinitions.apiextensions.k8s.io", "definition", false, tenant)
	widget := item("widgets.example.com", "widget", true, home, definition)
	tenant.needs, widget.needs = []*Item{definition}, []*Item{home, definition}
	items := []*Item{widget, tenant, home, definition}
	if sort(items); strings.Join(names(items), " ") != "definition shop tenant widget" {
		t.Errorf("got %v", names(items))
	}
}

// TestOwnersInACircle checks that sort and checkOwners end if owners refer to each other.
func TestOwnersInACircle(t *testing.T) {
	t.Parallel()
	a := item("widgets.example.com", "a", true)
	b := item("widgets.example.com", "b", true, a)
	a.owners, a.owned, b.owned = []owner{{item: b}, {item: a}}, append(a.owned, a), []*Item{a}
	items := []*Item{a, b}
	sort(items)
	if checkOwners(items); a.Action != Create || b.Action != Create || !a.awaitsOwner() {
		t.Errorf("%+v and %+v", a, b)
	}
}

func TestOwners(t *testing.T) {
	t.Parallel()
	set := item("replicasets.apps", "set", false)
	pod := item("pods", "pod", false, set)
	pod.object = object("v1", "Pod", nil)
	pod.owners[0].controls, pod.owners[0].UID = true, "old"
	part, data := item("configmaps", "part", false, set), item("persistentvolumeclaims", "data", false, set)
	part.object, data.claim = object("v1", "ConfigMap", nil), &claim{volume: "disk"}
	part.owners[0].UID = "old"
	all := []*Item{pod, part, data, set}

	if checkOwners(all); pod.Action != Leave || part.Action != Create || len(part.withOwners(nil)) != 0 || !part.awaitsOwner() {
		t.Errorf("before the owner exists: pod %s, part %+v", pod.Action, part)
	}
	set.is = "new"
	checkOwners(all)
	if got := part.withOwners([]metav1.OwnerReference{part.owners[0].OwnerReference}); len(got) != 1 || got[0].UID != types.UID("new") {
		t.Errorf("it refers to %v", got)
	}
	part.managed = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(`{"f:ownerReferences":{"k:{\"uid\":\"old\"}":{}}}`)}}
	if got := string(part.managers()[0].FieldsV1.GetRawBytes()); got != `{"f:ownerReferences":{"k:{\"uid\":\"new\"}":{}}}` {
		t.Errorf("its reference is managed as %s", got)
	}
	set.fail("no")
	if checkOwners(all); part.Action != Create {
		t.Error("an object is left out because its owner could not be replaced, although the owner exists")
	}
	set.is = ""
	if checkOwners(all); part.Action != Leave || data.Action != Create {
		t.Errorf("without their owner: part %s, claim %s", part.Action, data.Action)
	}
}

// TestReplicaSetsOfALivingDeployment checks that old ReplicaSets are left out if their Deployment exists,
// because it has rolled out another version since. They would start old pods, or with --force stop the
// current ones.
func TestReplicaSetsOfALivingDeployment(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		action Action
		owner  func(deployment *Item, o *owner)
		want   Action
	}{
		"it is restored":                  {Create, func(*Item, *owner) {}, Create},
		"it exists":                       {Create, func(d *Item, _ *owner) { d.live = object("apps/v1", "Deployment", nil) }, Leave},
		"it exists, and was not selected": {Create, func(_ *Item, o *owner) { o.item, o.uid = nil, "lives" }, Leave},
		"with --force":                    {Replace, func(d *Item, _ *owner) { d.live = object("apps/v1", "Deployment", nil) }, Leave},
		"a conflict suggests --force":     {Conflict, func(d *Item, _ *owner) { d.live = object("apps/v1", "Deployment", nil) }, Leave},
	} {
		deployment := item("deployments.apps", "web", false)
		set := item("replicasets.apps", "web-1", false, deployment)
		set.object, set.Action = object("apps/v1", "ReplicaSet", nil), tc.action
		set.owners[0].controls, set.owners[0].Kind = true, "Deployment"
		tc.owner(deployment, &set.owners[0])
		if checkOwners([]*Item{deployment, set}); set.Action != tc.want {
			t.Errorf("%s: %s, want %s", name, set.Action, tc.want)
		}
	}
}
