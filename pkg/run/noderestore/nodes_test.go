package noderestore

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// nodesOnly is a fake API server that returns a list of Nodes, and records which Nodes and CSINodes are
// created.
type nodesOnly struct {
	mu      sync.Mutex
	known   []string // names of existing Nodes, each with the address range of its pods
	made    map[string]*corev1.Node
	drivers map[string]*storagev1.CSINode
}

func (s *nodesOnly) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		_ = json.NewEncoder(w).Encode(s.get(path.Base(r.URL.Path)))
		return
	}
	body, err := io.ReadAll(r.Body)
	o, _, bad := scheme.Codecs.UniversalDeserializer().Decode(body, nil, nil)
	if err != nil || bad != nil || r.Method != http.MethodPost {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	switch o := o.(type) {
	case *corev1.Node:
		o.TypeMeta = metav1.TypeMeta{}
		s.made[o.Name] = o
	case *storagev1.CSINode:
		o.TypeMeta = metav1.TypeMeta{}
		s.drivers[o.Name] = o
	}
	w.WriteHeader(http.StatusCreated)
	_ = json.NewEncoder(w).Encode(o)
}

func (s *nodesOnly) get(name string) any {
	if name != "nodes" {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, UID: "new"}}
	}
	list := corev1.NodeList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeList"}}
	for _, n := range s.known {
		name, pods, _ := strings.Cut(n, " ")
		list.Items = append(list.Items, corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.NodeSpec{PodCIDRs: []string{pods}}})
	}
	return list
}

// Machines that have joined after the snapshot get their previous Nodes back: this machine always, other
// machines only if the old data is recent enough.
func TestRegisterNodes(t *testing.T) {
	t.Parallel()
	node := func(name, pods string) fixture.Value {
		return fixture.Value{Key: "/registry/minions/" + name, Value: fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Node",
"metadata":{"name":%q,"uid":"u","resourceVersion":"5","creationTimestamp":"2026-12-20T10:00:00Z","labels":{"zone":"a"},"annotations":{"by":"hand"},"finalizers":["acme.example/machine"],
  "ownerReferences":[{"apiVersion":"acme.example/v1","kind":"Machine","name":"m","uid":"m"}]},
"spec":{"podCIDR":%[2]q,"podCIDRs":[%[2]q],"providerID":"acme://1","unschedulable":true,
  "taints":[{"key":"dedicated","effect":"NoSchedule"},{"key":"node.kubernetes.io/out-of-service","effect":"NoExecute"},{"key":"node.kubernetes.io/unreachable","effect":"NoExecute"}]},
"status":{"capacity":{"acme.example/dongle":"4"},"volumesAttached":[{"name":"v","devicePath":""}]}}`, name, pods)}
	}
	drivers := func(name string) fixture.Value {
		return fixture.Value{Key: "/registry/csinodes/" + name, Value: fmt.Appendf(nil, `{"apiVersion":"storage.k8s.io/v1","kind":"CSINode",
"metadata":{"name":%q,"uid":"u","ownerReferences":[{"apiVersion":"v1","kind":"Node","name":%[1]q,"uid":"u"}]},"spec":{"drivers":[{"name":"csi.acme.example","nodeID":"i","topologyKeys":null}]}}`, name)}
	}
	as := func(name, pods string) *corev1.Node {
		n := &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"zone": "a"}, Annotations: map[string]string{"by": "hand"}, Finalizers: []string{"acme.example/machine"}},
			Spec: corev1.NodeSpec{ProviderID: "acme://1", Unschedulable: true, Taints: []corev1.Taint{
				{Key: "dedicated", Effect: corev1.TaintEffectNoSchedule}, {Key: corev1.TaintNodeOutOfService, Effect: corev1.TaintEffectNoExecute},
			}},
			Status: corev1.NodeStatus{
				Capacity: corev1.ResourceList{"acme.example/dongle": resource.MustParse("4")}, VolumesAttached: []corev1.AttachedVolume{{Name: "v"}},
			},
		}
		if pods != "" {
			n.Spec.PodCIDR, n.Spec.PodCIDRs = pods, []string{pods}
		}
		return n
	}
	bare := controlPlaneNode("cp1", nodesetup.DefaultRuntimeEndpoint)
	for name, tc := range map[string]struct {
		known []string
		stale bool
		lost  bool
		want  []*corev1.Node
	}{
		"all Nodes exist":              {known: []string{"cp1 10.0.0.0/24", "w1 10.0.1.0/24", "w2 10.0.2.0/24"}},
		"this machine and another one": {[]string{"w1 10.0.1.0/24"}, false, false, []*corev1.Node{as("cp1", "10.0.0.0/24"), as("w2", "10.0.2.0/24")}},
		"its address range is in use":  {[]string{"w1 10.0.2.0/23"}, false, false, []*corev1.Node{as("cp1", "10.0.0.0/24"), as("w2", "")}},
		"outdated old data":            {[]string{"w1 10.0.1.0/24"}, true, false, []*corev1.Node{as("cp1", "10.0.0.0/24")}},
		"old data cannot be read":      {[]string{"w1 10.0.1.0/24"}, false, true, []*corev1.Node{bare}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml", "")
			kit.Must(t, os.Remove(w.snapshot))
			kit.Must(t, fixture.Write(w.snapshot, fixture.Options{Keys: 60, Bytes: 100_000, Also: []fixture.Value{
				node("cp1", "10.0.0.0/24"), node("w1", "10.0.1.0/24"), node("w2", "10.0.2.0/24"), drivers("w1"), drivers("w2"), drivers("gone"),
			}}))
			w.oldData(t, single)
			plan := w.plan(t, noderun.ModeManifest)
			if tc.stale {
				plan.Decision.Proof.Highest += 1_000_000
			}
			m := w.registering(t, plan)
			if tc.lost {
				kit.Must(t, os.RemoveAll(m.Part.OldData))
			}
			api := &nodesOnly{known: tc.known, made: map[string]*corev1.Node{}, drivers: map[string]*storagev1.CSINode{}}
			server := httptest.NewTLSServer(api)
			t.Cleanup(server.Close)
			m.Server = server.URL
			kit.Must(t, m.registerNodes(t.Context()))
			want, with := map[string]*corev1.Node{}, map[string]*storagev1.CSINode{}
			for _, n := range tc.want {
				if want[n.Name] = n; n.Name == "w2" {
					with["w2"] = &storagev1.CSINode{
						ObjectMeta: metav1.ObjectMeta{Name: "w2", OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: "w2", UID: "new"}}},
						Spec:       storagev1.CSINodeSpec{Drivers: []storagev1.CSINodeDriver{{Name: "csi.acme.example", NodeID: "i"}}},
					}
				}
			}
			if diff := cmp.Diff(want, api.made) + cmp.Diff(with, api.drivers); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// The old data is only read back to the snapshot, unless a machine is missing, or the snapshot has another history.
func TestJoinedStopsAtSnapshot(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		missing      string
		otherHistory bool
		readsAll     bool
	}{
		"no machine has joined": {"", false, false},
		"this one has joined":   {"cp1", false, true},
		"another history":       {"", true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml", "")
			write := func(first ...fixture.Value) {
				w1 := fixture.Value{Key: "/registry/minions/w1", Value: []byte(`{"apiVersion":"v1","kind":"Node","metadata":{"name":"w1"}}`)}
				kit.Must(t, os.Remove(w.snapshot), fixture.Write(w.snapshot, fixture.Options{Keys: 60, Bytes: 100_000, Also: append(first, w1)}))
			}
			write()
			w.oldData(t, single)
			if tc.otherHistory {
				write(fixture.Value{Key: "/other", Value: []byte("x")})
			}
			all := w.registering(t, w.plan(t, noderun.ModeManifest)).joined(t.Context(), func(name string) bool { return name != tc.missing && name != "w1" })
			if got := slices.ContainsFunc(all, func(j *joined) bool { return j.node.Name == "w1" }); got != tc.readsAll {
				t.Errorf("the Node from before the snapshot was read: %t", got)
			}
		})
	}
}

// registering returns a machine with a committed run and credentials for the API server.
func (w *world) registering(t *testing.T, plan *Plan) *machine {
	t.Helper()
	m := bare(plan)
	m.Run, m.Prefix = w.machine(t, w.plan(t, noderun.ModeManifest)).Run, "/registry"
	kit.Must(t, m.Run.Commit())
	m.Kubeconfigs = []string{w.path("/admin.conf")}
	w.write(t, "/admin.conf", `{apiVersion: v1, kind: Config, current-context: x, contexts: [{name: x, context: {cluster: x, user: x}}],
clusters: [{name: x, cluster: {server: "https://x", insecure-skip-tls-verify: true}}], users: [{name: x, user: {token: secret}}]}`)
	return m
}
