package kubeadm

import (
	"bytes"
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// errFound ends the search through the history.
var errFound = errors.New("found")

// ReadStoredConfig returns the ClusterConfiguration in a snapshot. It returns nil if there is none or if it is encrypted.
func ReadStoredConfig(ctx context.Context, f *snapshot.File) (config []byte) {
	view, err := f.Keyspace()
	if err != nil {
		return nil
	}

	below := []byte("/configmaps/" + ConfigNamespace + "/" + ConfigMap) // with any --etcd-prefix
	_ = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !bytes.HasSuffix(c.Key, below) {
			return nil
		}
		if object, err := (kubeobject.Decoder{}).Object(string(c.Key), c.Value, c.Rev.Main); c.Live && err == nil {
			text, _, _ := unstructured.NestedString(object.Object, "data", ConfigKey)
			config = []byte(text)
		}
		return errFound
	})
	return config
}
