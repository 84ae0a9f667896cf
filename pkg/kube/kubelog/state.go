package kubelog

import (
	"context"
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// state is a snapshot with an index of its keys.
type state struct {
	file  *snapshot.File
	view  *keyspace.View
	index *kubeobject.Index
}

// stateOf returns the base snapshot of a part, and reads it if necessary. Its index is for the last
// revision. But if the part also needs the changes before the snapshot, the index is for the earliest
// revision after which the snapshot has all changes.
func (l *Log) stateOf(ctx context.Context, p *part) (*state, error) {
	if p.state != nil {
		return p.state, nil
	}

	file, err := l.archive.OpenBase(ctx, p.base, l.Progress)
	if err != nil {
		return nil, err
	}
	p.state = &state{file: file}
	if p.state.view, err = file.Keyspace(); err != nil {
		return nil, err
	}

	o := kubeobject.Options{Prefix: l.Prefix, Decrypter: l.Decrypter}
	if p.gap != nil {
		o.Revision = max(1, p.after, p.state.view.Compacted())
	}
	if p.state.index, err = kubeobject.Open(ctx, p.state.view, o); err != nil {
		return nil, err
	}

	if l.layout == nil {
		if err := p.state.index.OnePrefix(); err != nil {
			return nil, err
		}
		l.setPrefix(p.state.index.Prefix)
	}
	return p.state, nil
}

// recall takes the changes before the base snapshot from the history in that snapshot. It determines their
// times from leases, which are renewed every few seconds.
func (r *reader) recall(ctx context.Context) error {
	s, err := r.stateOf(ctx, r.part)
	if err != nil {
		return err
	}

	var clock time.Time
	each := func(visit func(rev schema.Revision, value []byte) error) error {
		return s.view.After(ctx, s.index.Revision, func(rev schema.Revision, value []byte) error {
			kv, err := schema.ParseKeyValue(value)
			if err != nil {
				return err
			}
			if p := r.layout.Path(string(kv.Key)); p.Resource.Resource == "leases" && p.Namespace == metav1.NamespaceSystem && !rev.Tombstone {
				if o, err := r.decoder.Object(string(kv.Key), kv.Value, rev.Main); err == nil && kubeobject.Renewed(o).After(clock) {
					clock = kubeobject.Renewed(o)
				}
			}
			return visit(rev, value)
		})
	}

	if err := each(func(schema.Revision, []byte) error { // changes before the first lease get its time
		if !clock.IsZero() {
			return errEnough
		}
		return nil
	}); err != nil && !errors.Is(err, errEnough) {
		return err
	}

	if clock.IsZero() {
		clock = r.base.Taken
	}
	r.gap.Before = clock
	if r.after > 0 && s.view.Compacted() <= r.after { // the history is complete
		r.gap = nil
	}

	err = each(func(rev schema.Revision, value []byte) error {
		if r.ended(rev.Main, clock) {
			return errEnough
		}
		return r.keep(archive.Revision{At: archive.Link{Revision: rev.Main}, Time: clock, Records: []archive.Record{{Value: value, Delete: rev.Tombstone}}})
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}
