package kubediff

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Listed is the state of a running etcd. It reads values only when they are needed.
type Listed struct {
	Layout  *kubeobject.Layout
	Decoder kubeobject.Decoder
	// Values calls visit with the index and the value of each key, at the revision at which the keys were listed.
	Values func(keys []string, visit func(i int, value []byte)) error

	entries []kubeobject.Entry
	ahead   map[string][]byte // the values that were read last, by key
}

// Add adds a key. Keys must be added in order.
func (l *Listed) Add(key string, create, mod int64) {
	l.entries = append(l.entries, kubeobject.Entry{Path: l.Layout.Path(key), Key: key, Create: create, Mod: mod})
}

// All implements [State].
func (l *Listed) All() iter.Seq[kubeobject.Entry] { return slices.Values(l.entries) }

// Value implements [State].
func (l *Listed) Value(e kubeobject.Entry, visit func([]byte) error) error {
	if _, read := l.ahead[e.Key]; !read {
		if err := l.readFrom(e.Key); err != nil {
			return fmt.Errorf("%s: %w", e.Key, err)
		}
	}
	return visit(l.ahead[e.Key])
}

// readAhead is the number of values that are read together. A comparison needs them in the order of their keys.
const readAhead = 64

// readFrom reads the value of a key, and those of the next keys.
func (l *Listed) readFrom(key string) error {
	first, _ := slices.BinarySearchFunc(l.entries, key, func(e kubeobject.Entry, key string) int { return strings.Compare(e.Key, key) })
	var keys []string
	for _, e := range l.entries[first:min(first+readAhead, len(l.entries))] {
		keys = append(keys, e.Key)
	}
	l.ahead = map[string][]byte{}
	return l.Values(keys, func(i int, value []byte) { l.ahead[keys[i]] = value })
}

// Object implements [State].
func (l *Listed) Object(e kubeobject.Entry) (o *unstructured.Unstructured, err error) {
	err = l.Value(e, func(value []byte) (err error) {
		o, err = l.Decoder.Object(e.Key, value, e.Mod)
		return err
	})
	return o, err
}
