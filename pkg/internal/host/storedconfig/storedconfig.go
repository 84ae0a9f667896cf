// Package storedconfig reads kubeadm's configuration and etcd's mirror pods from etcd's data, without an API server.
package storedconfig

import (
	"bytes"
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// errFound ends the search through the history.
var errFound = errors.New("found")

// Read returns the ClusterConfiguration in a snapshot. It returns nil if there is none or if it is encrypted.
func Read(ctx context.Context, f *snapshot.File) (config []byte) {
	view, err := f.Keyspace()
	if err != nil {
		return nil
	}

	below := []byte("/configmaps/" + kubeadm.ConfigNamespace + "/" + kubeadm.ConfigMap) // with any --etcd-prefix
	_ = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !bytes.HasSuffix(c.Key, below) {
			return nil
		}
		if object, err := (kubeobject.Decoder{}).Object(string(c.Key), c.Value, c.Rev.Main); c.Live && err == nil {
			text, _, _ := unstructured.NestedString(object.Object, "data", kubeadm.ConfigKey)
			config = []byte(text)
		}
		return errFound
	})
	return config
}
