package contents

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func object(key, fields string) fixture.Value {
	return fixture.Value{Key: "/registry" + key, Value: []byte(`{"apiVersion":"v1","kind":"Any",` + fields + `}`)}
}

// TestMachineList checks that each source is enough to find a machine, and that records of the same machine are
// merged.
func TestMachineList(t *testing.T) {
	t.Parallel()
	pod := func(name, node string) fixture.Value {
		return object("/pods/kube-system/"+name, fmt.Sprintf(`"metadata":{"name":%q},"spec":{"nodeName":%q},"status":{"hostIP":"10.0.0.2"}`, name, node))
	}
	node := func(meta, spec string) fixture.Value {
		return object("/minions/cp2", `"metadata":{`+meta+`},"spec":{`+spec+`},"status":{"addresses":[{"type":"InternalIP","address":"10.0.0.2"},{"type":"Hostname","address":"host2"}]}`)
	}
	const label = `"labels":{"node-role.kubernetes.io/control-plane":""}`
	member := schema.Member{ID: 0xa1, PeerURLs: []string{"https://10.0.0.2:2380"}, IsLearner: true}
	known := []Machine{{Names: []string{"cp2", "host2"}, Hosts: []string{"10.0.0.2"}}}
	for name, tc := range map[string]struct {
		members []schema.Member
		objects []fixture.Value
		want    []Machine
	}{
		"a learner without a name":     {[]schema.Member{member}, nil, []Machine{{Hosts: []string{"10.0.0.2"}, IDs: []string{"a1"}, Peers: []string{"10.0.0.2:2380"}, Etcd: true}}},
		"a Node with the label":        {nil, []fixture.Value{node(label, "")}, known},
		"a Node with the taint":        {nil, []fixture.Value{node("", `"taints":[{"key":"node-role.kubernetes.io/master"}]`)}, known},
		"a worker":                     {nil, []fixture.Value{node("", "")}, nil},
		"a pod of etcd":                {nil, []fixture.Value{pod("etcd-cp2", "cp2")}, []Machine{{Names: []string{"cp2"}, Hosts: []string{"10.0.0.2"}, Etcd: true}}},
		"a pod of an API server":       {nil, []fixture.Value{pod("kube-apiserver-cp2", "cp2")}, []Machine{{Names: []string{"cp2"}, Hosts: []string{"10.0.0.2"}}}},
		"other pods":                   {nil, []fixture.Value{pod("etcd-archive-x7k2p", "cp2"), pod("coredns", "w1")}, nil},
		"encrypted pods":               {nil, []fixture.Value{{Key: "/registry/pods/kube-system/kube-apiserver-cp2", Value: []byte("k8s:enc:aescbc:v1:k:x")}, {Key: "/registry/pods/kube-system/etcd-archive-x7k2p", Value: []byte("k8s:enc:aescbc:v1:k:x")}}, []Machine{{Names: []string{"cp2"}}}},
		"the address of an API server": {nil, []fixture.Value{object("/masterleases/10.0.0.2", `"metadata":{}`)}, []Machine{{Hosts: []string{"10.0.0.2"}}}},
		"the endpoints of the service": {nil, []fixture.Value{object("/services/endpoints/default/kubernetes", `"metadata":{},"subsets":[{"addresses":[{"ip":"10.0.0.2"},{"ip":"10.0.0.3"}]}]`)}, []Machine{{Hosts: []string{"10.0.0.2"}}, {Hosts: []string{"10.0.0.3"}}}},
		"the identity of an API server": {nil, []fixture.Value{
			object("/leases/kube-system/apiserver-eqt", `"metadata":{"labels":{"kubernetes.io/hostname":"cp2"}}`), object("/leases/kube-system/kube-scheduler", `"metadata":{}`),
		}, []Machine{{Names: []string{"cp2"}}}},
		"all of one machine": {
			[]schema.Member{member},
			[]fixture.Value{object("/leases/kube-system/apiserver-eqt", `"metadata":{"labels":{"kubernetes.io/hostname":"HOST2"}}`), node(label, ""), pod("etcd-cp2", "cp2"), object("/masterleases/10.0.0.2", `"metadata":{}`)},
			[]Machine{{Names: []string{"HOST2", "cp2"}, Hosts: []string{"10.0.0.2"}, IDs: []string{"a1"}, Peers: []string{"10.0.0.2:2380"}, Etcd: true}},
		},
	} {
		var got MachineList
		for _, m := range tc.members {
			got.AddMember(m)
		}
		for _, o := range tc.objects {
			got.AddObject(o.Key, o.Value)
		}
		if diff := cmp.Diff(MachineList(tc.want), got); diff != "" {
			t.Errorf("%s: -want +got\n%s", name, diff)
		}
	}
}

// TestIs checks that a user can refer to a machine by any of its names.
func TestIs(t *testing.T) {
	t.Parallel()
	m := Machine{Names: []string{"etcd-2", "cp2"}, Hosts: []string{"10.0.0.2"}, IDs: []string{"a1"}}
	for word, want := range map[string]bool{"etcd-2": true, "CP2": true, "10.0.0.2": true, "https://10.0.0.2:2380": true, "A1": true, "": false, "cp": false, "https://cp3": false} {
		if m.Is(word) != want {
			t.Errorf("%q: %t", word, !want)
		}
	}
	if got := (Machine{IDs: []string{"a1"}}).Label(); got != "a1" {
		t.Error(got)
	}
}

// TestMachinesIn checks that machines are found in the member list and in the objects of a snapshot.
func TestMachinesIn(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(file, fixture.Options{Keys: 60, Bytes: 100_000, Also: []fixture.Value{
		object("/minions/cp2", `"metadata":{"labels":{"node-role.kubernetes.io/control-plane":""}},"status":{"addresses":[{"address":"10.0.0.2"}]}`),
	}}))
	f, err := snapshot.OpenContext(t.Context(), file)
	kit.Must(t, err)
	defer f.Close()
	got, err := MachinesIn(t.Context(), f)
	kit.Must(t, err)
	want := []Machine{
		{Names: []string{"cp2"}, Hosts: []string{"10.0.0.2"}, Peers: []string{"10.0.0.2:2380"}},
		{Names: []string{"m0"}, Hosts: []string{"127.0.0.1"}, IDs: []string{"8211f1d0f64f3269"}, Peers: []string{"127.0.0.1:2380"}, Etcd: true},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if left := MachinesLeft(got, []string{"m0", "nobody"}); len(left) != 1 || left[0].Label() != "cp2" {
		t.Errorf("%+v", left)
	}
}
