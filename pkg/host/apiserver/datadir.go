package apiserver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/encoding/protowire"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// conflicts is how often SetDataDir tries again because another client has changed the object. After that, it fails.
const conflicts = 10

// DataDir returns etcd's data directory from kubeadm's configuration in the cluster.
func (c *Client) DataDir(ctx context.Context) (string, error) {
	_, config, err := c.kubeadmConfig(ctx)
	if err != nil {
		return "", err
	}
	dir, err := kubeadm.DataDir([]byte(config))
	return dir, c.about(err)
}

// SetDataDir changes etcd's data directory in kubeadm's configuration. kubeadm creates etcd's manifest from
// it during an upgrade, and would otherwise return to the old data. All other bytes of the configuration
// stay the same.
func (c *Client) SetDataDir(ctx context.Context, dir string) (changed bool, err error) {
	for range conflicts {
		changed, err = c.setDataDir(ctx, dir)
		if !apierrors.IsConflict(err) {
			return changed, err
		}
	}
	return false, fmt.Errorf("%w: %w", ErrConflict, err)
}

func (c *Client) setDataDir(ctx context.Context, dir string) (bool, error) {
	object, config, err := c.kubeadmConfig(ctx)
	if err != nil {
		return false, err
	}

	edited, err := kubeadm.SetDataDir([]byte(config), dir)
	if err != nil {
		return false, c.about(err)
	}
	if string(edited) == config {
		return false, nil
	}

	// This is a patch, because an update would drop fields that only a newer API server knows.
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": object.ResourceVersion, "uid": object.UID},
		"data":     map[string]any{kubeadm.ConfigKey: string(edited)},
	})
	if err != nil {
		return false, c.about(err)
	}

	request, cancel := c.short(ctx)
	defer cancel()
	_, err = c.kube.CoreV1().ConfigMaps(object.Namespace).Patch(request, object.Name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: "etcd-restore"})
	if err != nil {
		return false, c.explain(ctx, "change etcd's directory in kubeadm's configuration", err)
	}
	return true, nil
}

func (c *Client) kubeadmConfig(ctx context.Context) (*corev1.ConfigMap, string, error) {
	request, cancel := c.short(ctx)
	defer cancel()
	object, err := c.kube.CoreV1().ConfigMaps(kubeadm.ConfigNamespace).Get(request, kubeadm.ConfigMap, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, "", c.explain(ctx, "kubeadm's configuration", err)
	}

	if err == nil {
		if config, ok := object.Data[kubeadm.ConfigKey]; ok {
			return object, config, nil
		}
		err = fmt.Errorf("it has no key %s", kubeadm.ConfigKey)
	}
	return nil, "", hint.New(fmt.Errorf("%w: %s: configmap %s/%s: %w", ErrNoConfig, c.server, kubeadm.ConfigNamespace, kubeadm.ConfigMap, err),
		"if kubeadm created this cluster: kubeadm init phase upload-config kubeadm --config FILE, with etcd's data directory set in it")
}

// about adds to an error which configuration it concerns.
func (c *Client) about(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: configmap %s/%s: %w", c.server, kubeadm.ConfigNamespace, kubeadm.ConfigMap, err)
}

// ErrStored is returned if an object is missing in etcd, or is not stored as unencrypted protobuf.
var ErrStored = errors.New("object cannot be changed in etcd")

// SetStoredDataDir is like SetDataDir, but changes the object in etcd itself, below prefix. An API server
// would first call the webhooks, but these are restored before their pods are running.
func SetStoredDataDir(ctx context.Context, etcd clientv3.KV, prefix, dir string) error {
	key := path.Join("/", prefix, "configmaps", kubeadm.ConfigNamespace, kubeadm.ConfigMap)
	for range conflicts {
		found, err := etcd.Get(ctx, key)
		if err != nil {
			return fmt.Errorf("%s in etcd: %w", key, err)
		}
		if len(found.Kvs) == 0 {
			return fmt.Errorf("%w: there is no %s", ErrStored, key)
		}

		kv := found.Kvs[0]
		value, err := withDataDir(kv.Value, dir)
		if err != nil {
			return fmt.Errorf("%s in etcd: %w", key, err)
		}
		if bytes.Equal(value, kv.Value) {
			return nil
		}

		put, err := etcd.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", kv.ModRevision)).Then(clientv3.OpPut(key, string(value))).Commit()
		if err != nil {
			return fmt.Errorf("%s in etcd: %w", key, err)
		}
		if put.Succeeded {
			return nil
		}
	}
	return fmt.Errorf("%w: %s in etcd", ErrConflict, key)
}

// withDataDir changes the data directory in a stored ConfigMap. All other bytes stay the same, because a
// newer API server may have stored fields that are not known here.
func withDataDir(stored []byte, dir string) ([]byte, error) {
	const magic = "k8s\x00"
	envelope, ok := bytes.CutPrefix(stored, []byte(magic))
	if !ok {
		return nil, ErrStored
	}

	value, err := editField(envelope, 2, func(object []byte) ([]byte, error) { // Unknown.raw
		return editField(object, 2, func(entry []byte) ([]byte, error) { // ConfigMap.data
			named := false
			_, err := editField(entry, 1, func(key []byte) ([]byte, error) {
				named = string(key) == kubeadm.ConfigKey
				return key, nil
			})
			if err != nil {
				return entry, err
			}
			if !named {
				return entry, nil
			}

			return editField(entry, 2, func(config []byte) ([]byte, error) { return kubeadm.SetDataDir(config, dir) })
		})
	})
	return append([]byte(magic), value...), err
}

// editField replaces the value of each field with this number in a protobuf message by the result of edit.
func editField(message []byte, number protowire.Number, edit func([]byte) ([]byte, error)) ([]byte, error) {
	var edited []byte
	for len(message) > 0 {
		found, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			return nil, fmt.Errorf("%w: %w", ErrStored, protowire.ParseError(length))
		}

		field := message[:length]
		message = message[length:]
		if found == number && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(field)
			old, _ := protowire.ConsumeBytes(field[tag:])
			value, err := edit(old)
			if err != nil {
				return nil, err
			}
			field = protowire.AppendBytes(slices.Clone(field[:tag]), value)
		}

		edited = append(edited, field...)
	}
	return edited, nil
}
