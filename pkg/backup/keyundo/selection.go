package keyundo

import (
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// ErrKubernetes is returned if a selected key belongs to Kubernetes. Only an API server can restore an object so that
// its owners, volumes and controllers agree with it.
var ErrKubernetes = errors.New("belongs to Kubernetes")

// Selection is one key, or all keys that begin with it.
type Selection struct {
	Key    string
	Prefix bool
}

func (s Selection) has(key []byte) bool {
	if s.Prefix {
		return len(key) >= len(s.Key) && string(key[:len(s.Key)]) == s.Key
	}
	return string(key) == s.Key
}

func (s Selection) span() etcdclient.Span {
	if s.Prefix {
		return etcdclient.Below(s.Key)
	}
	return etcdclient.Span{From: s.Key}
}

// omits reports whether a key with this lease is not restored. It may be a lock, so the user has to select it alone.
func (s Selection) omits(lease int64) bool { return s.Prefix && lease != 0 }

// Check returns ErrKubernetes if the selection is below Kubernetes' prefix.
func (s Selection) Check() error { return checkPlain(schema.KeyValue{Key: []byte(s.Key)}) }

func checkPlain(kv schema.KeyValue) error {
	switch {
	case schema.IsObject(kv.Value):
		return fmt.Errorf("%s %w", notation.KeyWord(string(kv.Key)), ErrKubernetes)
	case kv.Kubernetes():
		return fmt.Errorf("%.0wundo writes no keys below %s, because Kubernetes stores its objects there", ErrKubernetes, schema.KubernetesPrefix)
	}
	return nil
}

// commonPrefix returns the longest prefix of both keys.
func commonPrefix(a, b string) string {
	for !strings.HasPrefix(b, a) {
		a = a[:min(len(a)-1, len(b))]
	}
	return a
}
