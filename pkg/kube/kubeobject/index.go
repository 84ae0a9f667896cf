package kubeobject

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	etcdschema "github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Index contains all keys that exist at one revision, sorted by key. It stores the positions of the values,
// not the values: 20 to 50 bytes per key. It can be used while the database is open.
type Index struct {
	Summary
	Decoder Decoder

	view  *keyspace.View
	live  entryList
	usage []Usage                                   // entry.resource is an index into it
	dirs  map[string]int                            // indexes into usage
	kinds map[schema.GroupResource]schema.GroupKind // of one value at any revision; zero if that is encrypted or damaged
}

// Entry is a key that exists at the revision of the index.
type Entry struct {
	Path
	Key    string
	Create int64 // revision that created it
	Mod    int64 // revision of its last change
	Size   int64 // bytes of its record in the database

	at etcdschema.Revision
}

// Dir returns the beginning that the keys of the entry's resource share, and the first key after them. The entry must not be
// foreign.
func (e Entry) Dir() (dir, end string) {
	dir = strings.TrimSuffix(e.Key, e.Name)
	if e.Namespace != "" {
		dir = strings.TrimSuffix(dir, e.Namespace+"/")
	}
	return dir, strings.TrimSuffix(dir, "/") + "0" // the character after the slash
}

// Open reads the keys of a keyspace, and only one value of each resource.
func Open(ctx context.Context, view *keyspace.View, o Options) (*Index, error) {
	c, err := count(ctx, view, o, true)
	if err != nil {
		return nil, err
	}
	var decoder Decoder
	if o.Decrypter != nil {
		decoder.Decrypter = o.Decrypter(c.layout)
	}
	return &Index{
		Summary: *c.summary(), Decoder: decoder,
		view: view, live: c.live.finish(), usage: c.usage, dirs: c.dirs, kinds: c.kinds,
	}, nil
}

// Len returns the number of keys.
func (ix *Index) Len() int { return ix.live.length }

// All returns all entries, sorted by key.
func (ix *Index) All() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for e := range ix.live.from("") {
			if !yield(ix.entry(e)) {
				return
			}
		}
	}
}

// Of returns the objects of a resource, sorted by key.
func (ix *Index) Of(resource schema.GroupResource) iter.Seq[Entry] {
	return ix.endingWith(resource, nil)
}

// endingWith returns the objects of a resource whose keys end with suffix, sorted by key.
func (ix *Index) endingWith(resource schema.GroupResource, suffix []byte) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for _, dir := range ix.dirsOf(resource) {
			prefix := []byte(dir)
			for e := range ix.live.from(dir) {
				if !bytes.HasPrefix(e.key, prefix) {
					break
				}
				wanted := bytes.HasSuffix(e.key, suffix) && ix.usage[e.resource].Resource == resource
				if wanted && !yield(ix.entry(e)) {
					return
				}
			}
		}
	}
}

// dirsOf returns the dirs of a resource: the beginnings of its keys. Most resources have one.
func (ix *Index) dirsOf(resource schema.GroupResource) (dirs []string) {
	if resource.Resource == other {
		return []string{""}
	}
	for dir, i := range ix.dirs {
		if ix.usage[i].Resource == resource {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return dirs
}

func (ix *Index) entry(e *entry) Entry {
	u := ix.usage[e.resource]
	key := string(e.key)
	return Entry{
		Path: rest(key[e.dir:]).path(u.Resource, u.Foreign),
		Key:  key, Create: e.create, Mod: e.main, Size: e.size,
		at: etcdschema.Revision{Main: e.main, Sub: e.sub},
	}
}

// Key returns the entry of a key.
func (ix *Index) Key(key string) (Entry, bool) {
	for e := range ix.live.from(key) {
		if string(e.key) == key {
			return ix.entry(e), true
		}
		break
	}
	return Entry{}, false
}

// Find returns the objects of a resource with this name. It searches in namespace, or in all namespaces if
// that is empty. If the resource has no namespaces, namespace is ignored.
func (ix *Index) Find(resource schema.GroupResource, namespace, name string) (found []Entry) {
	if namespace == "" {
		for e := range ix.endingWith(resource, []byte(name)) {
			if e.Name == name {
				found = append(found, e)
			}
		}
		return found
	}

	for _, dir := range ix.dirsOf(resource) {
		for _, below := range []string{namespace + "/" + name, name} {
			if e, ok := ix.Key(dir + below); ok && e.Name == name {
				found = append(found, e)
			}
		}
	}
	return found
}

// Value calls visit with the stored value of an entry. The value is only valid until visit returns.
func (ix *Index) Value(e Entry, visit func(value []byte) error) error {
	found, err := ix.view.Read(e.at, func(kv etcdschema.KeyValue) error {
		if string(kv.Key) != e.Key {
			return fmt.Errorf("%w: revision %d_%d is of %q, not of %q", etcdschema.ErrMalformed, e.at.Main, e.at.Sub, kv.Key, e.Key)
		}
		return visit(kv.Value)
	})
	if err == nil && !found {
		return fmt.Errorf("%w: revision %d_%d is missing", etcdschema.ErrMalformed, e.at.Main, e.at.Sub)
	}
	return err
}

// Object decodes the object of an entry.
func (ix *Index) Object(e Entry) (o *unstructured.Unstructured, err error) {
	err = ix.Value(e, func(value []byte) (err error) {
		o, err = ix.Decoder.Object(e.Key, value, e.Mod)
		return err
	})
	return o, err
}

// Metadata decodes only the kind and the metadata of an entry's object.
func (ix *Index) Metadata(e Entry) (m *metav1.PartialObjectMetadata, err error) {
	err = ix.Value(e, func(value []byte) (err error) {
		m, err = ix.Decoder.Metadata(e.Key, value)
		return err
	})
	return m, err
}

// History calls visit for every change that has not been compacted, regardless of the revision of the index.
// It begins with the last change. Deletions have no value.
func (ix *Index) History(ctx context.Context, visit func(e Entry, deleted bool) error) error {
	layout := NewLayout(ix.Prefix)
	return ix.view.History(ctx, 0, nil, func(c keyspace.Change) error {
		key := string(c.Key)
		return visit(Entry{Path: layout.Path(key), Key: key, Create: c.Create, Mod: c.Rev.Main, Size: c.Size, at: c.Rev}, c.Rev.Tombstone)
	})
}

// Time returns when the cluster was in the state of the index. It is the time at which a lease in a kube-*
// namespace was last renewed, which happens every few seconds. Time is zero if no such lease can be read.
func (ix *Index) Time() (last time.Time, err error) {
	var newest Entry
	for e := range ix.Of(schema.GroupResource{Group: "coordination.k8s.io", Resource: "leases"}) {
		if strings.HasPrefix(e.Namespace, "kube-") && e.Mod > newest.Mod {
			newest = e
		}
	}
	if newest.Mod == 0 {
		return last, nil
	}

	o, err := ix.Object(newest)
	if IsOfValue(err) {
		return last, nil
	}
	if err != nil {
		return last, err
	}
	return Renewed(o), nil
}

// Renewed returns when the holder of a lease last renewed it. It returns zero if the object has no valid
// renewTime.
func Renewed(lease *unstructured.Unstructured) time.Time {
	text, _, _ := unstructured.NestedString(lease.Object, "spec", "renewTime")
	at, _ := time.Parse(time.RFC3339Nano, text) // zero if text is not a time
	return at
}
