package kubediff

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"

	"github.com/klauspost/compress/gzip"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
)

// Keys has the keys and revisions of a snapshot on another machine. It only has the values that decide about noise and
// warnings, and so no Secrets. Any other object counts as changed if it has another revision.
type Keys struct {
	Prefix    string            `json:"prefix"`
	Keys      []string          `json:"keys"`      // sorted
	Revisions []int64           `json:"revisions"` // of the last change of each key
	Values    map[string][]byte `json:"values"`
}

// maxKeys limits the size of unpacked Keys, in bytes.
const maxKeys = 256 << 20

// Pack sets k from an index, and returns it compressed.
func (k *Keys) Pack(index *kubeobject.Index) ([]byte, error) {
	*k = Keys{Prefix: index.Prefix, Values: map[string][]byte{}}
	for e := range index.All() {
		if e.Foreign || isNoisy(e.Resource) {
			continue
		}
		k.Keys, k.Revisions = append(k.Keys, e.Key), append(k.Revisions, e.Mod)
		if !contentMatters(e.Resource) {
			continue
		}
		if err := index.Value(e, func(value []byte) error {
			if e.Resource.Resource != "configmaps" || bytes.Contains(value, []byte(leaderAnnotation)) { // the others are no noise, and may be large
				k.Values[e.Key] = bytes.Clone(value)
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	err := errors.Join(json.NewEncoder(z).Encode(k), z.Close())
	return packed.Bytes(), err
}

// Unpack sets k from the result of Pack.
func (k *Keys) Unpack(packed []byte) error {
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(z, maxKeys)).Decode(k)
	}
	if err != nil {
		return fmt.Errorf("read the list of keys: %w", err)
	}
	return nil
}

// CompareKeys is like Compare, for all objects that do not change all the time.
func (l Live) CompareKeys(ctx context.Context, k *Keys, visit func(Change) error) (skipped []error, err error) {
	if len(k.Keys) != len(k.Revisions) {
		return nil, fmt.Errorf("the list has %d keys, and %d revisions", len(k.Keys), len(k.Revisions))
	}
	s := byResource{&Listed{Layout: kubeobject.NewLayout(k.Prefix), Get: k.value}, map[schema.GroupResource][]kubeobject.Entry{}}
	for i, key := range k.Keys {
		s.Add(key, 0, k.Revisions[i])
	}
	for e := range s.All() {
		s.of[e.Resource] = append(s.of[e.Resource], e)
	}
	return l.compareState(ctx, s, slices.Collect(maps.Keys(s.of)), kubeobject.BuiltinNames(), Options{}, visit)
}

func (k *Keys) value(key string) ([]byte, error) {
	if value, sent := k.Values[key]; sent {
		return value, nil
	}
	return nil, fmt.Errorf("%.0wonly its revision is known", kubeobject.ErrNoObject)
}

// byResource implements indexed.
type byResource struct {
	*Listed
	of map[schema.GroupResource][]kubeobject.Entry
}

func (s byResource) Of(r schema.GroupResource) iter.Seq[kubeobject.Entry] {
	return slices.Values(s.of[r])
}
