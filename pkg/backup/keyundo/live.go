package keyundo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// openLive returns etcd's own history. It copies the history as a snapshot, which a compaction cannot disturb, and which
// delays no writes. Only the role root may do that, so for other users it reads the selected keys.
func openLive(ctx context.Context, cluster *etcdclient.KV, selected Selection, p Progress) (source, error) {
	if _, err := cluster.Revision(ctx, selected.span().From); err != nil { // the member may lack the last writes until it is read
		return nil, err
	}
	if err := cluster.State(ctx).Check(soundness.Undo); err != nil {
		return nil, hint.New(err, "use the endpoint of another member, or a backup from before the alarm")
	}

	copied, err := copyHistory(ctx, cluster, p)
	if errors.Is(err, etcdclient.ErrDenied) {
		return liveKeys{cluster}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the history of etcd: %w", err)
	}

	if err := checkServed(ctx, cluster, selected, copied.view); err != nil {
		copied.close()
		return nil, err
	}
	return copied, nil
}

func copyHistory(ctx context.Context, cluster *etcdclient.KV, p Progress) (*file, error) {
	in, out := io.Pipe()
	received := make(chan error)
	go func() {
		err := cluster.Snapshot(ctx, sink{out}, etcdclient.StreamOptions{Progress: p})
		out.CloseWithError(err)
		received <- err
	}()
	f, err := snapshot.Spool(undosource.Live, in)
	in.Close()

	switch cause := <-received; {
	case err == nil:
		return newFile(f, p)
	case cause != nil && !errors.Is(cause, io.ErrClosedPipe):
		return nil, cause
	}
	return nil, err
}

// checkServed returns an error if the endpoint may serve other keys than its snapshot has, so that undo would write to
// the wrong ones.
func checkServed(ctx context.Context, cluster *etcdclient.KV, selected Selection, view *keyspace.View) error {
	tested, err := etcdclient.CheckServed(ctx, view, view.Revision(), cluster.ModRevision)
	if err == nil && !tested && view.Revision() > max(1, view.Compacted()) { // the last revision has deleted all keys
		tested, err = etcdclient.CheckServed(ctx, view, view.Revision()-1, cluster.ModRevision)
	}
	if errors.Is(err, etcdclient.ErrNotServed) {
		return fmt.Errorf("%s: %w", cluster.Endpoint(), err)
	}

	inconclusive := errors.Is(err, keyspace.ErrCompacted) || err == nil && !tested
	if !inconclusive {
		return err
	}
	proxied, err := cluster.Proxied(ctx, selected.span().From)
	if proxied {
		return fmt.Errorf("%s: %w", cluster.Endpoint(), etcdclient.ErrUntestedProxy)
	}
	return err
}

// LastOverwrite returns the revision at which a key got its value, or 0 if it is missing or has never had another value.
func LastOverwrite(ctx context.Context, cluster *etcdclient.KV, key string) (revision int64, err error) {
	err = cluster.Read(ctx, lookups([]string{key}, 0), func(_ int, kv *mvccpb.KeyValue) error {
		if kv.GetVersion() > 1 {
			revision = kv.GetModRevision()
		}
		return nil
	})
	return revision, err
}

// sink is an etcdclient.Sink that does not need the size.
type sink struct{ io.Writer }

// Begin implements etcdclient.Sink.
func (sink) Begin(int64) error { return nil }

// liveKeys is a source that only needs the permission to read the selected keys.
type liveKeys struct{ cluster *etcdclient.KV }

func (liveKeys) close() {}

func (l liveKeys) search(ctx context.Context, s *search) error {
	h, err := l.cluster.Deleted(ctx, s.span())
	if err != nil {
		return err
	}

	first := Point{s.at.Line, max(1, h.Compacted, s.at.Revision)}
	earlier := s.existing
	if len(earlier) > 0 && first != s.at {
		if err := s.list(ctx, l.cluster, first.Revision); err != nil {
			return err
		}
	}
	s.noteGap(earlier, first, time.Time{})

	deleted := slices.DeleteFunc(h.Deleted, func(d etcdclient.Lookup) bool { return d.Revision < first.Revision })
	err = l.read(ctx, deleted, func(i int, kv schema.KeyValue) error {
		s.noteDeleted(s.transaction(first.Line, deleted[i].Revision+1, time.Time{}), deleted[i].Key, versionOf(kv))
		return checkPlain(kv)
	})
	if err != nil {
		return err
	}
	return s.list(ctx, l.cluster, 0)
}

func (l liveKeys) state(ctx context.Context, selected Selection, revision int64, add addFunc) error {
	var keys []string
	for kv, err := range l.cluster.List(ctx, selected.span(), revision) {
		if err != nil {
			return err
		}
		keys = append(keys, string(kv.Key))
	}
	return l.read(ctx, lookups(keys, revision), func(_ int, kv schema.KeyValue) error { return add(kv) })
}

func (l liveKeys) take(ctx context.Context, wanted map[string]removal, add addFunc) error {
	var all []etcdclient.Lookup
	for _, r := range slices.SortedFunc(maps.Values(wanted), byWrite) {
		all = append(all, etcdclient.Lookup{Key: r.key, Revision: r.before})
	}
	take := takeWanted(wanted, add)
	return l.read(ctx, all, func(_ int, kv schema.KeyValue) error { return take(kv) })
}

func byWrite(a, b removal) int {
	return cmp.Or(cmp.Compare(a.mod, b.mod), strings.Compare(a.key, b.key))
}

func (l liveKeys) probe(ctx context.Context, keys map[string]string, revision int64, visit addFunc) error {
	for key := range keys { // one at a time, because etcd refuses a whole transaction for one key
		err := l.read(ctx, lookups([]string{key}, revision), func(_ int, kv schema.KeyValue) error { return visit(kv) })
		if err != nil && !errors.Is(err, etcdclient.ErrDenied) {
			return err
		}
	}
	return nil
}

// read calls visit for the keys that exist. A key does not if one transaction has created and deleted it.
func (l liveKeys) read(ctx context.Context, keys []etcdclient.Lookup, visit func(int, schema.KeyValue) error) error {
	return l.cluster.Read(ctx, keys, func(i int, kv *mvccpb.KeyValue) error {
		if kv == nil {
			return nil
		}
		return visit(i, keyValueOf(kv))
	})
}

func keyValueOf(kv *mvccpb.KeyValue) schema.KeyValue {
	return schema.KeyValue{Key: kv.Key, Value: kv.Value, Create: kv.CreateRevision, Mod: kv.ModRevision, Lease: kv.Lease}
}

func lookups(keys []string, revision int64) []etcdclient.Lookup {
	all := make([]etcdclient.Lookup, len(keys))
	for i, key := range keys {
		all[i] = etcdclient.Lookup{Key: key, Revision: revision}
	}
	return all
}
