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

// StoredText is an entry of a ConfigMap in etcd.
type StoredText struct {
	Key   string // the end of the ConfigMap's key
	entry string
}

// StoredConfig returns the place of the ClusterConfiguration.
func StoredConfig() StoredText {
	return StoredText{"/configmaps/" + ConfigNamespace + "/" + ConfigMap, ConfigKey}
}

// StoredKubeletConfig returns the place of the KubeletConfiguration.
func StoredKubeletConfig() StoredText {
	return StoredText{"/configmaps/" + ConfigNamespace + "/kubelet-config", "kubelet"}
}

// Decode returns the text in the stored value of the ConfigMap, or nil if that is encrypted.
func (s StoredText) Decode(key string, value []byte) []byte {
	object, err := (kubeobject.Decoder{}).Object(key, value, 0)
	if err != nil {
		return nil
	}
	text, _, _ := unstructured.NestedString(object.Object, "data", s.entry)
	return []byte(text)
}

// Read returns the text in a snapshot. It returns nil if there is none or if it is encrypted.
func (s StoredText) Read(ctx context.Context, f *snapshot.File) (text []byte) {
	view, err := f.Keyspace()
	if err != nil {
		return nil
	}

	_ = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !bytes.HasSuffix(c.Key, []byte(s.Key)) {
			return nil
		}
		if c.Live {
			text = s.Decode(string(c.Key), c.Value)
		}
		return errFound
	})
	return text
}
