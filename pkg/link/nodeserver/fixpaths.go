package nodeserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// FixPaths lists the changes that keep etcd at its restored data, or makes them. It calls begin before the first change.
func (s Server) FixPaths(ctx context.Context, r nodeapi.FixPathsRequest, begin func()) (nodeapi.FixedPaths, error) {
	fixed := nodeapi.FixedPaths{DryRun: !r.Yes, Fixes: []nodeapi.PathFix{}}
	if r.Yes {
		folder, err := journal.Open(s.StateDir, journal.Options{}) // the lock prevents a new run
		if err != nil {
			return fixed, err
		}
		defer folder.Close()
	}

	facts, err := s.Look(ctx)
	if err != nil {
		return fixed, err
	}

	if r.Yes {
		begin()
	}
	fixes, err := noderestore.FixPaths(ctx, facts, !r.Yes)
	if err != nil && r.Yes {
		return fixed, withChanges(err, facts.Etcd.File, len(fixes) > 0)
	}
	for _, f := range fixes {
		fixed.Fixes = append(fixed.Fixes, nodeapi.PathFix{PathFix: f})
	}
	return fixed, err
}

func (s Server) fixPathsQuietly(ctx context.Context, r nodeapi.FixPathsRequest) (nodeapi.FixedPaths, error) {
	return s.FixPaths(ctx, r, func() {})
}

// withChanges adds to an error what FixPaths has changed. before is etcd's manifest from its start. barriers
// means that it has begun to put barriers.
func withChanges(err error, before staticpod.File, barriers bool) error {
	now, unread := bounded.ReadFile(before.Path, bounded.File) // a unit has no manifest
	switch {
	case unread == nil && before.Manifest != nil && !bytes.Equal(now, before.Manifest.Bytes()):
		err = fmt.Errorf("%w: %s was changed, and etcd may not run yet: %w", nodeapi.ErrPartlyDone, before.Path, err)
	case barriers && !errors.Is(err, datadir.ErrInUse):
		err = fmt.Errorf("%w: old data may already have moved aside: %w", nodeapi.ErrPartlyDone, err)
	default:
		return err
	}
	return hint.Default(err, "show what is left to do: %s", hint.OnNode("status"))
}
