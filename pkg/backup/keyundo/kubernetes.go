package keyundo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// ErrKubernetes is returned if a selected key belongs to Kubernetes. Only an API server can restore an object so that
// its owners, volumes and controllers agree with it.
var ErrKubernetes = errors.New("belongs to Kubernetes")

// systemNamespace is a key that every API server stores below its prefix.
const systemNamespace = "namespaces/kube-system"

// Check returns ErrKubernetes if the selection is below Kubernetes' prefix.
func (s Selection) Check() error { return checkPlain(schema.KeyValue{Key: []byte(s.Key)}) }

// checkPlain returns ErrKubernetes if only an API server can have written kv. For JSON, checkTyped decides.
func checkPlain(kv schema.KeyValue) error {
	isObject := schema.IsObject(kv.Value)
	belowPrefix := bytes.HasPrefix(kv.Key, []byte(schema.KubernetesPrefix))
	switch {
	case isObject && (belowPrefix || kv.Value[0] != '{'):
		return errObject(string(kv.Key))
	case belowPrefix:
		return fmt.Errorf("%.0wundo writes no keys below %s, because Kubernetes stores its objects there", ErrKubernetes, schema.KubernetesPrefix)
	}
	return nil
}

// checkTyped returns ErrKubernetes if a state has JSON with a kind and an apiVersion below the prefix of an API server.
// Other programs, such as Calico, store such values, too.
func checkTyped(ctx context.Context, from source, revision int64, state *State) error {
	examples := map[string]string{} // a key of the state, by the key that would identify its API server
	for _, e := range state.Entries {
		if !e.typed {
			continue
		}
		for dir := directory(e.Key); dir != ""; dir = directory(strings.TrimSuffix(dir, "/")) {
			examples[dir+systemNamespace] = e.Key
		}
	}
	if len(examples) == 0 {
		return nil
	}

	return from.probe(ctx, examples, revision, func(kv schema.KeyValue) error {
		if schema.IsObject(kv.Value) {
			return errObject(examples[string(kv.Key)])
		}
		return nil
	})
}

func errObject(key string) error { return fmt.Errorf("%s %w", notation.KeyWord(key), ErrKubernetes) }
