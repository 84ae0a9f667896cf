package keyundo

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// sampleKeys is how many keys of each kind show whether a backup is from a cluster: the last ones that the backup has
// changed, and the first ones of the cluster.
const sampleKeys = 128

// origin returns the evidence on whether the snapshot is from a cluster. A snapshot does not contain the ID of its cluster.
func (f *file) origin(ctx context.Context, cluster *etcdclient.KV, selected Selection) (o undosource.Origin, err error) {
	facts, err := f.Facts()
	if err != nil {
		return o, err
	}
	members, err := cluster.MemberList(ctx)
	if err != nil {
		return o, err
	}
	for _, m := range facts.Members {
		o.Source.IDs = append(o.Source.IDs, strconv.FormatUint(m.ID, 16))
	}
	for _, m := range members {
		o.Cluster.IDs = append(o.Cluster.IDs, strconv.FormatUint(m.ID, 16))
	}
	o.Unidentified = "they have no member ID in common"

	o.Source.Revision = cmp.Or(f.view.RaisedFrom(), f.view.Revision())
	if o.Cluster.Revision, err = cluster.Revision(ctx, selected.span().From); err != nil {
		return o, err
	}
	if o.Source.Revision > o.Cluster.Revision {
		return o, nil
	}

	err = f.compareSample(ctx, cluster, Selection{Prefix: true}, &o)
	if err != nil && !errors.Is(err, etcdclient.ErrDenied) {
		return o, err
	}
	return o, f.compareSample(ctx, cluster, selected, &o)
}

// compareSample compares some of the keys in scope, and adds the result to o.
func (f *file) compareSample(ctx context.Context, cluster *etcdclient.KV, scope Selection, o *undosource.Origin) error {
	sample, err := f.sample(ctx, cluster, scope)
	if err != nil {
		return err
	}

	keys := slices.Sorted(maps.Keys(sample))
	compareAt := func(revision int64) error {
		return cluster.Read(ctx, lookups(keys, revision), func(i int, kv *mvccpb.KeyValue) error {
			var served version
			if kv != nil {
				served = versionOf(keyValueOf(kv))
			}

			stored := sample[keys[i]]
			same := served.create == stored.create && served.mod == stored.mod && served.sum == stored.sum
			unchanged := revision > 0 || kv != nil && served.mod <= o.Source.Revision
			existed := kv != nil && served.create <= o.Source.Revision
			if unchanged && !same || existed && served.create != stored.create {
				o.Differs = keys[i]
			}
			o.Agrees = o.Agrees || same && kv != nil
			return nil
		})
	}

	err = compareAt(o.Source.Revision)
	if errors.Is(err, keyspace.ErrCompacted) { // the current keys still show what the cluster had at that revision
		err = compareAt(0)
	}
	return err
}

// sample returns the snapshot's versions of some keys in scope. The version is zero for a key that the snapshot lacks.
func (f *file) sample(ctx context.Context, cluster *etcdclient.KV, scope Selection) (map[string]version, error) {
	sample := map[string]version{}
	for kv, err := range cluster.List(ctx, scope.span(), 0) {
		if err != nil {
			return nil, err
		}
		sample[string(kv.Key)] = version{}
		if len(sample) == sampleKeys {
			break
		}
	}

	limit := len(sample) + sampleKeys
	err := f.view.History(ctx, 0, nil, func(c keyspace.Change) error {
		_, sampled := sample[string(c.Key)]
		added := !sampled && len(sample) < limit && len(c.Key) > 0 && scope.has(c.Key)
		switch {
		case c.Live && (sampled || added):
			sample[string(c.Key)] = versionOf(c.KeyValue)
		case added:
			sample[string(c.Key)] = version{}
		}
		return nil
	})
	return sample, f.Explain(err)
}
