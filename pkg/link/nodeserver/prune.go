package nodeserver

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodeprune"
)

// Prune lists the files that finished runs have kept, or removes them.
func (s Server) Prune(ctx context.Context, r nodeapi.PruneRequest) (nodeapi.Pruned, error) {
	if r.Yes {
		folder, err := journal.Open(s.StateDir, journal.Options{}) // the lock prevents a new run
		if err != nil {
			return nodeapi.Pruned{}, err
		}
		defer folder.Close()
	}

	items, runs, err := s.findOld(ctx, r)
	if err != nil {
		return nodeapi.Pruned{}, err
	}
	pruned := nodeapi.Pruned{DryRun: !r.Yes, Items: []nodeapi.PruneItem{}, Runs: runs}
	for _, item := range items {
		pruned.Items = append(pruned.Items, nodeapi.PruneItem{Item: item})
	}

	if r.Yes {
		err = removeItems(ctx, pruned.Items)
	}
	return pruned, err
}

// removeItems removes the items that are not kept, and marks them.
func removeItems(ctx context.Context, items []nodeapi.PruneItem) error {
	var errs []error
	var removed []string
	for i, item := range items {
		if item.Keep != "" {
			continue
		}
		if err := ctx.Err(); err != nil {
			errs = append(errs, err)
			break
		}
		if err := nodeprune.Remove(item.Item); err != nil {
			errs = append(errs, err)
			continue
		}
		items[i].Removed = true
		removed = append(removed, item.Path)
	}

	err := errors.Join(errs...)
	if err == nil || len(removed) == 0 {
		return err
	}
	err = fmt.Errorf("%w after the removal of %s: %w", nodeapi.ErrPartlyDone, notation.List(removed), err)
	return hint.Default(err, "show what is left: %s", hint.OnNode("prune"))
}

// findOld returns the files of old runs, and the number of runs that are not in that list.
func (s Server) findOld(ctx context.Context, r nodeapi.PruneRequest) (items []nodeprune.Item, runs int, err error) {
	facts, err := s.Look(ctx)
	if err != nil {
		return nil, 0, err
	}
	if facts.Runs.Err != nil {
		return nil, 0, facts.Runs.Err
	}

	current, err := etcdDirectories(facts)
	if err != nil {
		return nil, 0, err
	}

	for _, name := range r.Runs {
		if _, err := s.FindRun(name); err != nil {
			return nil, 0, err
		}
	}

	if !r.All {
		runs = len(facts.Runs.Runs)
	}
	named := sync.OnceValue(func() *kubeadm.NamedFiles { return facts.NamedFiles(ctx, s.Node()) })
	items, err = nodeprune.Find(nodeprune.Request{
		Folder: facts.Runs.Path, Runs: facts.Runs.Runs, Current: current, Names: r.Runs, All: r.All, Host: s.Node(), Named: named,
	})
	return items, runs, err
}

// etcdDirectories returns the directories that etcd uses. If they are not known, nothing may be
// removed.
func etcdDirectories(facts *node.Facts) ([]string, error) {
	if !facts.Role().Etcd {
		return nil, nil
	}
	if err := errors.Join(facts.Etcd.Err, facts.Etcd.StorageErr); err != nil {
		// ErrInUse only sets the exit code. Its text is left out, because it would claim too much.
		return nil, hint.New(fmt.Errorf("%.0wit is not known which directory etcd uses: %w", nodeprune.ErrInUse, err), "fix its manifest first")
	}
	dirs := []string{facts.Etcd.Storage.Data.HostPath()}
	if wal := facts.Etcd.Storage.WAL; wal != nil {
		dirs = append(dirs, wal.HostPath())
	}
	return dirs, nil
}
