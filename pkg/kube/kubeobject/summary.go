package kubeobject

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kubeschema "k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Options select what is read from a keyspace.
type Options struct {
	Revision  int64                   // read the state at this revision; 0: the current one
	Prefix    string                  // --etcd-prefix of the API servers; "": determined by FindPrefix
	Decrypter func(*Layout) Decrypter // called when the prefix is known; nil: encrypted values are not decrypted
	Progress  keyspace.Progress
}

// Summary shows how much space the resources take in a database.
type Summary struct {
	Prefix     string  // --etcd-prefix of the API servers
	Revision   int64   // the revision that is summed up
	Current    int64   // newest revision
	RaisedFrom int64   // revision of the last change, if Current was raised after it; 0: it was not
	Compacted  int64   // older revisions have been compacted
	Usage      []Usage // sorted by resource; foreign keys come last

	others []string // prefixes of other clusters in the same etcd; nil if the caller has chosen Prefix
}

// ErrPrefixes is returned if a keyspace contains several clusters, and the caller has not chosen one.
var ErrPrefixes = errors.New("several clusters share this etcd")

// OnePrefix returns ErrPrefixes if Prefix is a guess among several.
func (s *Summary) OnePrefix() error {
	if len(s.others) == 0 {
		return nil
	}
	all := slices.Sorted(slices.Values(append([]string{s.Prefix}, s.others...)))
	return hint.New(fmt.Errorf("%w, below the prefixes %s", ErrPrefixes, strings.Join(all, ", ")),
		"choose one, as in the flags of its API server: --etcd-prefix %s", hint.Path(all[0]))
}

// Usage is the space that one resource takes.
type Usage struct {
	Resource    kubeschema.GroupResource
	Foreign     bool  // not a resource: the first element of foreign keys
	Objects     int   // number of objects that exist
	Size        int64 // bytes of their records
	History     int   // records that are not current: older and newer states, deletions
	HistorySize int64 // bytes of these records
}

// Total is the sum of all resources.
func (s *Summary) Total() (t Usage) {
	for _, u := range s.Usage {
		t.Objects += u.Objects
		t.Size += u.Size
		t.History += u.History
		t.HistorySize += u.HistorySize
	}
	return t
}

// Summarize counts objects and their sizes. It reads no values.
func Summarize(ctx context.Context, view *keyspace.View, o Options) (*Summary, error) {
	c, err := count(ctx, view, o, false)
	if err != nil {
		return nil, err
	}
	return c.summary(), nil
}

// maxForeign limits how many different first elements of foreign keys are counted separately. Further ones are counted
// together.
const maxForeign = 50

// other is the name under which all further keys are counted.
const other = "(other)"

// counter counts records by resource.
type counter struct {
	layout       *Layout
	head         Summary
	dirs         map[string]int   // indexes into usage, by dir
	places       map[usageKey]int // indexes into usage
	usage        []Usage
	kinds        map[kubeschema.GroupResource]kubeschema.GroupKind
	foreignCount int  // number of foreign entries in usage
	keep         bool // whether to fill live
	live         entrySorter
}

// usageKey identifies an entry in counter.usage.
type usageKey struct {
	resource kubeschema.GroupResource
	foreign  bool
}

// count reads all records. With keep, it also collects the keys that exist at the revision.
func count(ctx context.Context, view *keyspace.View, o Options, keep bool) (*counter, error) {
	at, err := view.Resolve(o.Revision)
	if err != nil {
		return nil, err
	}

	detected := o.Prefix == ""
	if detected {
		if o.Prefix, err = FindPrefix(ctx, view); err != nil {
			return nil, err
		}
	}

	layout := NewLayout(o.Prefix)
	c := &counter{
		layout: layout,
		head:   Summary{Prefix: layout.Prefix(), Revision: at, Current: view.Revision(), RaisedFrom: view.RaisedFrom(), Compacted: view.Compacted()},
		dirs:   map[string]int{},
		places: map[usageKey]int{},
		keep:   keep,
		kinds:  map[kubeschema.GroupResource]kubeschema.GroupKind{},
	}

	return c, view.History(ctx, at, o.Progress, func(change keyspace.Change) error {
		key := string(change.Key)
		dir, _ := c.layout.split(key)
		if prefix, is := layout.otherCluster(key, change.Value); detected && is && change.Live {
			c.head.others = append(c.head.others, prefix)
		}

		i := c.place(dir)
		c.usage[i].add(change)
		if c.keep && !change.Rev.Tombstone {
			c.noteKind(c.usage[i], key, change.Value)
		}
		if c.keep && change.Live {
			c.live.add(entry{
				key: change.Key, main: change.Rev.Main, sub: change.Rev.Sub, create: change.Create,
				size: change.Size, dir: len(dir), resource: i,
			})
		}
		return nil
	})
}

// noteKind records the kind of the first value of a resource.
func (c *counter) noteKind(u Usage, key string, value []byte) {
	if _, known := c.kinds[u.Resource]; known || u.Foreign {
		return
	}

	var kind kubeschema.GroupKind
	if m, err := (Decoder{}).Metadata(key, value); err == nil {
		kind = m.GroupVersionKind().GroupKind()
	}
	c.kinds[u.Resource] = kind
}

func (u *Usage) add(c keyspace.Change) {
	if c.Live {
		u.Objects++
		u.Size += c.Size
	} else {
		u.History++
		u.HistorySize += c.Size
	}
}

// place returns the index in c.usage for keys with this dir. It adds an entry if necessary.
func (c *counter) place(dir string) int {
	if i, ok := c.dirs[dir]; ok {
		return i
	}

	resource, foreign := c.layout.resource(dir)
	tooManyForeign := foreign && c.foreignCount >= maxForeign
	if tooManyForeign || resource.Resource == "" {
		resource.Resource = other
	}

	i, known := c.places[usageKey{resource, foreign}]
	if !known {
		i = len(c.usage)
		c.places[usageKey{resource, foreign}] = i
		c.usage = append(c.usage, Usage{Resource: resource, Foreign: foreign})
		if foreign {
			c.foreignCount++
		}
	}

	if resource.Resource != other {
		c.dirs[strings.Clone(dir)] = i
	}
	return i
}

func (c *counter) summary() *Summary {
	s := c.head
	s.Usage = slices.Clone(c.usage)
	slices.SortFunc(s.Usage, func(a, b Usage) int {
		if a.Foreign != b.Foreign {
			if a.Foreign {
				return 1
			}
			return -1
		}
		return strings.Compare(a.Resource.String(), b.Resource.String())
	})
	return &s
}

// LastSign returns the last time at which a lease was renewed, or zero if no lease is found. Kubelets renew
// their leases every ten seconds, so this is when the cluster was last running. The modification time of a
// snapshot file only shows when the file was copied.
func LastSign(view *keyspace.View) (last time.Time) {
	const changes = 5000 // the number of revisions to read, from the newest on
	newest := cmp.Or(view.RaisedFrom(), view.LastKey())
	for rev := newest; rev > max(0, newest-changes) && last.IsZero(); rev-- {
		_, err := view.Read(schema.Revision{Main: rev}, func(kv schema.KeyValue) error {
			if !strings.Contains(string(kv.Key), "/leases/") {
				return nil
			}

			lease, err := Decoder{}.Object(string(kv.Key), kv.Value, rev)
			if err != nil {
				return nil //nolint:nilerr // another program's key: continue with older ones
			}

			renewed, _, _ := unstructured.NestedString(lease.Object, "spec", "renewTime")
			if at, err := time.Parse(time.RFC3339Nano, renewed); err == nil {
				last = at.UTC().Truncate(time.Second)
			}
			return nil
		})
		if err != nil {
			return time.Time{}
		}
	}
	return last
}
