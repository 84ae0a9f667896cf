package kubediff

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

const (
	// simultaneousRanges is the number of ranges that are read at the same time.
	simultaneousRanges = 8
	// maxAnswer limits the total length of the keys in an answer, in bytes. That is about 400,000 keys. With more, the
	// comparison stops.
	maxAnswer = 24 << 20
)

// Etcd is a member that serves.
type Etcd struct {
	Client   *etcdclient.Client
	Endpoint string
}

// Answer compares the ranges in their order. If a request fails or ctx ends, it returns what it has found until then.
func (e Etcd) Answer(ctx context.Context, q Question) Answer {
	a := Answer{Differ: map[int][]Key{}}
	r := reader{Etcd: e, layout: kubeobject.NewLayout(q.Prefix), since: q.Revision}
	for ranges := range slices.Chunk(q.Ranges, simultaneousRanges) {
		keys := make([][]Key, len(ranges))
		errs := make([]error, len(ranges))
		var all sync.WaitGroup
		for i := range ranges {
			all.Go(func() { keys[i], errs[i] = r.differing(ctx, ranges[i]) })
		}
		all.Wait()

		for i := range ranges {
			if err := errs[i]; err != nil {
				if cause := context.Cause(ctx); cause != nil {
					err = cause
				}
				a.Stopped = err.Error()
				return a
			}
			if keys[i] != nil {
				a.Differ[a.Compared] = keys[i]
			}
			a.Compared++
		}
	}
	return a
}

type reader struct {
	Etcd
	layout *kubeobject.Layout
	since  int64        // only objects with a later change get an essence
	size   atomic.Int64 // of the keys in the answer
}

var errTooMany = errors.New("too many objects differ")

// differing returns the keys in a range, or nil if they have its checksum.
func (r *reader) differing(ctx context.Context, in KeyRange) ([]Key, error) {
	var names []string
	var later []bool // for each name: it was changed after the snapshot
	var size int64
	revision, err := r.Client.KeysBetween(ctx, r.Endpoint, in.From, in.End, func(k etcdclient.Key) (string, error) {
		key := string(k.Key)
		if p := r.layout.Path(key); isObject(key, p) && !IsNoise(p) {
			names = append(names, key)
			later = append(later, k.Mod > r.since)
			size += int64(len(key))
		}

		if r.size.Load()+size > maxAnswer {
			return "", errTooMany
		}
		return "", nil
	})
	if err != nil {
		return nil, err
	}

	keys := make([]Key, len(names))
	var total uint64
	err = r.Client.Values(ctx, r.Endpoint, names, revision, func(i int, value []byte) {
		keys[i] = Key{Key: names[i], Sum: sum(names[i], value)}
		total += keys[i].Sum
		if resource := r.layout.Path(names[i]).Resource; later[i] && ContentMatters(resource) {
			keys[i].Essence = Essence(resource, value)
		}
	})
	if err != nil || total == in.Sum {
		return nil, err
	}

	r.size.Add(size)
	return keys, nil
}
