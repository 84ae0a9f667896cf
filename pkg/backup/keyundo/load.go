package keyundo

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// load copies the values of a choice: the state before the deletion, in which each deleted key has its last value.
func (c *chooser) load(ctx context.Context, choice Choice) (*State, error) {
	from, revision, err := c.open(ctx, choice.At)
	if err != nil {
		return nil, err
	}

	deleted := map[string]removal{}
	if choice.Deletion != nil {
		for _, r := range choice.Deletion.removed {
			deleted[r.key] = r
		}
	}
	state, err := newState(c.Selection, func(add addFunc) error {
		wanted := maps.Clone(deleted)
		take := takeWanted(wanted, add)
		err := from.state(ctx, c.Selection, revision, func(kv schema.KeyValue) error {
			if _, found := deleted[string(kv.Key)]; found {
				return take(kv)
			}
			return add(kv)
		})
		if err != nil {
			return err
		}
		return c.takeLater(ctx, from, choice.At, wanted, add)
	})
	if err != nil {
		return nil, err
	}

	for i, e := range state.Entries {
		_, found := deleted[e.Key]
		state.Entries[i].spared = choice.Until > 0 && !found
	}
	if err := c.checkState(ctx, from, revision, state, choice); err != nil {
		state.Close()
		return nil, err
	}
	return state, nil
}

// open returns the source that has a state, and the state's revision in it.
func (c *chooser) open(ctx context.Context, at Point) (from source, revision int64, err error) {
	switch {
	case c.isLive():
		from, err = c.openLive(ctx)
		return from, at.Revision, err
	case c.Archive == nil:
		revision = at.Revision
	case c.File == "":
		if c.File, err = c.Archive.Fetch(ctx, at, false); err != nil {
			return nil, 0, err
		}
	}
	from, err = c.openBackup(ctx)
	return from, revision, err
}

// takeLater passes the wanted values to add. They were written after the state at, which is in from.
func (c *chooser) takeLater(ctx context.Context, from source, at Point, wanted map[string]removal, add addFunc) error {
	inCluster := maps.Clone(wanted)
	maps.DeleteFunc(inCluster, func(_ string, r removal) bool { return !r.live })
	maps.DeleteFunc(wanted, func(_ string, r removal) bool { return r.live })

	if c.Archive == nil {
		if err := takeAll(ctx, from, wanted, add); err != nil {
			return err
		}
	}
	for len(wanted) > 0 { // once for each base snapshot during the deletion
		if err := c.takeArchived(ctx, at.Line, wanted, add); err != nil {
			return err
		}
	}
	return takeAll(ctx, c.live, inCluster, add)
}

// takeArchived passes the value to add that was deleted last, and the other wanted ones in the same part of the archive.
func (c *chooser) takeArchived(ctx context.Context, line string, wanted map[string]removal, add addFunc) error {
	var last removal
	for _, r := range wanted {
		if r.before > last.before {
			last = r
		}
	}

	path, err := c.Archive.Fetch(ctx, Point{line, last.before}, true)
	if err != nil {
		return err
	}
	f, err := openFile(ctx, path, c.progress)
	if err != nil {
		return err
	}
	defer f.close()

	if err := f.take(ctx, wanted, add); err != nil {
		return err
	}
	if _, missing := wanted[last.key]; missing {
		return errMissingValue(last)
	}
	return nil
}

// takeAll passes all wanted values to add.
func takeAll(ctx context.Context, from source, wanted map[string]removal, add addFunc) error {
	if len(wanted) == 0 {
		return nil
	}
	if err := from.take(ctx, wanted, add); err != nil {
		return err
	}
	if len(wanted) > 0 {
		return errMissingValue(slices.MinFunc(slices.Collect(maps.Values(wanted)), byWrite))
	}
	return nil
}

func errMissingValue(r removal) error {
	return fmt.Errorf("%.0wthe source no longer has the value that was written at revision %d", ErrUnsearched, r.mod)
}

// checkState returns an error if the state must not be written to the cluster, or would restore nothing.
func (c *chooser) checkState(ctx context.Context, from source, revision int64, state *State, choice Choice) error {
	if len(state.Entries) == 0 {
		return ErrNoKey
	}
	if err := checkTyped(ctx, from, revision, state); err != nil {
		return err
	}
	if err := c.checkOrigin(ctx); err != nil {
		return err
	}
	if choice.Until > 0 && choice.Deletion == nil {
		return c.checkRestored(ctx, state)
	}
	return nil
}

// checkOrigin returns an error if the state of a backup may not be from the cluster. Behind a proxy that could not be tested,
// only a common record shows that the keys have the same names there.
func (c *chooser) checkOrigin(ctx context.Context) error {
	if c.backup == nil || c.OtherCluster && !c.untested {
		return nil
	}
	origin, err := c.backup.origin(ctx, c.cluster, c.Selection)
	switch {
	case err != nil:
		return err
	case c.untested && !origin.Agrees:
		return fmt.Errorf("%s: %w", c.cluster.Endpoint(), etcdclient.ErrUntestedProxy)
	case c.OtherCluster:
		return nil
	}
	return origin.Check()
}

// checkRestored returns ErrNoDeletion if the cluster lacks a key of the state, so that the user has named the wrong revisions.
func (c *chooser) checkRestored(ctx context.Context, state *State) error {
	var keys []string
	for _, e := range state.Entries {
		if !c.omits(e.Lease) {
			keys = append(keys, e.Key)
		}
	}
	return c.cluster.Read(ctx, lookups(keys, 0), func(_ int, kv *mvccpb.KeyValue) error {
		if kv == nil {
			return ErrNoDeletion
		}
		return nil
	})
}
