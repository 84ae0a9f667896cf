package archivepods

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestStoredArchivers reads the DaemonSet in the encoding that an API server stores.
func TestStoredArchivers(t *testing.T) {
	t.Parallel()
	cfg := Config{URL: "/var/backups/etcd", Program: "/opt/etcdctl-snapshot-x"}
	objects, err := cfg.Objects()
	kit.Must(t, err)
	var set appsv1.DaemonSet
	kit.Must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(objects[len(objects)-1].Object, &set))
	value, err := runtime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), &set)
	kit.Must(t, err)

	var plain, encrypted Stored
	plain.readArchivers(value)
	encrypted.readArchivers([]byte("k8s:enc:aescbc:v1:one:unreadable"))
	if plain.URL != cfg.URL || plain.Program != cfg.Program || !encrypted.Archivers || encrypted.URL != "" {
		t.Errorf("%+v, %+v", plain, encrypted)
	}
}
