package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodeprune"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodePrune returns the command "node prune".
func NewCmdNodePrune(n *NodeOptions) *cobra.Command {
	o := &NodePruneOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:   "prune [RUN...]",
		Short: "Show and remove the files that old restores left on this node",
		Long:  cli.PruneLong,
		Example: `  # Show the stored files, and which can be removed
  sudo kubectl etcd-restore node prune

  # Remove the removable files
  sudo kubectl etcd-restore node prune --yes`,
		ValidArgsFunction: n.completeRuns,
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.RootFS != "" {
				return command.UsageError(cmd, errors.New("--rootfs is only for inspecting a node"))
			}
			return o.Run(cmd.Context(), args)
		},
	}

	o.PruneFlags.AddFlags(cmd.Flags())
	return cmd
}

// NodePruneOptions contains the flags of node prune.
type NodePruneOptions struct {
	*NodeOptions
	cli.PruneFlags
}

// Run lists the files that can be removed, or removes them.
func (o *NodePruneOptions) Run(ctx context.Context, names []string) error {
	if !o.Yes {
		items, runs, err := o.find(ctx, names)
		if err != nil {
			return err
		}
		return o.Print(o.Streams.Out, o.report(items, runs))
	}

	folder, err := journal.Open(o.StateDir, journal.Options{}) // the lock prevents a new run
	if err != nil {
		return err
	}
	defer folder.Close()

	items, runs, err := o.find(ctx, names)
	if err != nil {
		return err
	}

	report := o.report(items, runs)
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
		if err := nodeprune.Remove(item); err != nil {
			errs = append(errs, err)
			continue
		}
		report.Items[i].Removed = true
		removed = append(removed, item.Path)
	}

	if err := errors.Join(errs...); err != nil {
		if len(removed) > 0 {
			err = fmt.Errorf("%w after the removal of %s: %w", nodeapi.ErrPartlyDone, notation.List(removed), err)
			return hint.Default(err, "show what is left: %s", hint.OnNode("prune"))
		}
		return err
	}
	return o.PrintDone(o.Streams, "it has been removed", report)
}

// find returns the files of old runs, and the number of runs that are not in that list.
func (o *NodePruneOptions) find(ctx context.Context, names []string) (items []nodeprune.Item, runs int, err error) {
	facts, err := o.look(ctx)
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

	for _, name := range names {
		if _, err := o.NodeOptions.find(name); err != nil {
			return nil, 0, err
		}
	}

	if !o.All {
		runs = len(facts.Runs.Runs)
	}
	items, err = nodeprune.Find(nodeprune.Request{Folder: facts.Runs.Path, Runs: facts.Runs.Runs, Current: current, Names: names, All: o.All})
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
		return nil, output.WithHint(fmt.Errorf("%.0wit is not known which directory etcd uses: %w", nodeprune.ErrInUse, err), "fix its manifest first")
	}
	dirs := []string{facts.Etcd.Storage.Data.HostPath()}
	if wal := facts.Etcd.Storage.WAL; wal != nil {
		dirs = append(dirs, wal.HostPath())
	}
	return dirs, nil
}

func (o *NodePruneOptions) report(items []nodeprune.Item, runs int) results.PruneReport {
	r := results.PruneReport{TypeMeta: cli.Kind("NodePrune"), Pruned: nodeapi.Pruned{DryRun: !o.Yes, Items: []nodeapi.PruneItem{}, Runs: runs}}
	for _, item := range items {
		r.Items = append(r.Items, nodeapi.PruneItem{Item: item})
	}
	return r
}
