package keyundo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Progress receives the progress of long operations, in bytes. It must not be nil.
type Progress interface {
	Start(what string, total int64)
	Add(n int64)
	Finish()
}

// Source has states of the keys since a compaction. The caller must close it.
type Source interface {
	// Search returns the deletions of the selected keys.
	Search(ctx context.Context, selected Selection) (History, error)
	// State returns the selected keys at a revision; 0: the newest one. The caller must close the state.
	State(ctx context.Context, selected Selection, revision int64) (*State, error)
	Close() error
}

// Snapshot is a Source in a file.
type Snapshot struct {
	*snapshot.File
	progress Progress
}

// OpenSnapshot opens a snapshot, and refuses a damaged one.
func OpenSnapshot(ctx context.Context, path string, p Progress) (*Snapshot, error) {
	f, err := snapshot.OpenContext(ctx, path)
	if err != nil {
		return nil, err
	}

	err = undosource.CheckHash(ctx, f, path)
	if err == nil && !f.HasTrailer() {
		err = f.CheckStructure(ctx, p)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return &Snapshot{f, p}, nil
}

// CheckOrigin returns undosource.ErrUnknownCluster unless a member of the snapshot is still in the cluster. A snapshot
// does not contain the ID of its cluster.
func (s *Snapshot) CheckOrigin(ctx context.Context, cluster *etcdclient.KV) error {
	facts, err := s.Facts()
	if err != nil {
		return err
	}
	members, err := cluster.MemberList(ctx)
	if err != nil {
		return err
	}

	for _, then := range facts.Members {
		if slices.ContainsFunc(members, func(now etcdclient.Member) bool { return now.ID == then.ID }) {
			return nil
		}
	}
	return fmt.Errorf("%.0wcannot determine whether the backup is from the cluster at %s: they have no member ID in common", undosource.ErrUnknownCluster, cluster.Endpoint())
}

// Search implements Source.
func (s *Snapshot) Search(ctx context.Context, selected Selection) (History, error) {
	found := newSearch(selected)
	if err := found.readSnapshot(ctx, s.File, "", time.Time{}); err != nil {
		return History{}, s.Explain(err)
	}
	return found.history(), nil
}

// State implements Source. The keys are in the order in which they were written, because a program that watches them may
// need one before another.
func (s *Snapshot) State(ctx context.Context, selected Selection, revision int64) (*State, error) {
	view, err := s.Keyspace()
	if err != nil {
		return nil, err
	}
	if revision, err = view.Resolve(revision); err != nil {
		return nil, s.Explain(err)
	}

	live := map[schema.Revision]bool{}
	err = view.History(ctx, revision, s.progress, func(c keyspace.Change) error {
		if c.Live && selected.has(c.Key) {
			live[c.Rev] = true
		}
		return nil
	})
	if err != nil {
		return nil, s.Explain(err)
	}

	return newState(selected, revision, func(add func(schema.KeyValue) error) error {
		err := view.After(ctx, 0, func(rev schema.Revision, record []byte) error {
			if !live[rev] {
				return nil
			}
			kv, err := rev.Record(record)
			if err != nil {
				return err
			}
			return add(kv)
		})
		if err != nil {
			return s.Explain(err)
		}
		return s.Unchanged()
	})
}
