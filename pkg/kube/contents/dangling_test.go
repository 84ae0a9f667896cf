package contents

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// ownedObject returns an object whose UID is its key. Each owner is "KIND NAME UID".
func ownedObject(key string, owners ...string) fixture.Value {
	var refs []string
	for _, owner := range owners {
		f := strings.Fields(owner)
		refs = append(refs, fmt.Sprintf(`{"apiVersion":"v1","kind":%q,"name":%q,"uid":%q}`, f[0], f[1], f[2]))
	}
	return value(key, fmt.Sprintf(`{"apiVersion":"v1","kind":"Any","metadata":{"uid":%q,"ownerReferences":[%s]}}`, key, strings.Join(refs, ",")))
}

func value(key, text string) fixture.Value {
	return fixture.Value{Key: "/registry/" + key, Value: []byte(text)}
}

func describe(t *testing.T, values ...fixture.Value) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s.db")
	kit.Must(t, fixture.Write(path, fixture.Options{Also: values}))
	f, err := snapshot.OpenContext(t.Context(), path)
	kit.Must(t, err)
	defer f.Close()
	view, err := f.Keyspace()
	kit.Must(t, err)
	sentences, err := DescribeDangling(t.Context(), view)
	kit.Must(t, err)
	return sentences
}

func TestDescribeDangling(t *testing.T) {
	t.Parallel()
	got := describe(t,
		ownedObject("namespaces/a"), ownedObject("minions/cp1"), ownedObject("configmaps/a/owner"), ownedObject("deployments/a/web"),
		value("secrets/a/hidden", "k8s:enc:aescbc:v1:key:x"), value("pods/a/garbled", "k8s\x00\x00"), value("ranges/serviceips", "x"),
		ownedObject("pods/a/owned", "ConfigMap owner configmaps/a/owner"),
		ownedObject("pods/a/mirror", "Node cp1 minions/cp1"),
		ownedObject("pods/a/one-owner-left", "ConfigMap lost 1", "Secret hidden 2"),
		ownedObject("pods/a/unknown-kind", "Thing lost 1"),
		ownedObject("pods/a/orphan", "ConfigMap lost 1"),
		ownedObject("pods/a/earlier", "ConfigMap owner 1"),
		ownedObject("pods/b/homeless"),
		ownedObject("apiextensions.k8s.io/customresourcedefinitions/cats.example.com"), ownedObject("example.com/cats/a/tom"),
		ownedObject("example.com/dogs/a/rex"),
		value("apiregistration.k8s.io/apiservices/v1.other.io", `{"apiVersion":"v1","kind":"Any","metadata":{},"spec":{"service":{"name":"x"}}}`),
		ownedObject("other.io/birds/a/tweety"),
	)
	const deleted = " is missing, so the garbage collector will DELETE these objects and their dependents: "
	if diff := cmp.Diff([]string{
		"these values do not decode, so the API server cannot list their resources until you remove them with etcdctl del: /registry/pods/a/garbled",
		"the owner ConfigMap lost" + deleted + "pods a/orphan",
		"the owner ConfigMap owner" + deleted + "pods a/earlier",
		"the namespace b is missing; create it again for these objects: pods b/homeless",
		"the CRD dogs.example.com is missing; until you install it again, these objects are not served: a/rex",
		"values and owners that were not checked, because they are encrypted or of unknown kinds: 1",
	}, got); diff != "" {
		t.Error(diff)
	}
}

func TestLongLists(t *testing.T) {
	t.Parallel()
	var pods []fixture.Value
	for n := range maxCauses + maxObjects + 1 {
		pods = append(pods, ownedObject(fmt.Sprintf("pods/%03d/web", n)))
	}
	if got := describe(t, pods...); len(got) != maxCauses+1 || !strings.HasSuffix(got[maxCauses], "069 and 1 more") {
		t.Errorf("%q", got)
	}
}
