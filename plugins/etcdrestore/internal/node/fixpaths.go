package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeFixPaths returns the command "node fix-paths".
func NewCmdNodeFixPaths(n *NodeOptions) *cobra.Command {
	o := &NodeFixPathsOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:   "fix-paths",
		Short: "Point etcd at the restored data, and block its old paths",
		Long:  cli.FixPathsLong,
		Example: `  # Show the changes
  sudo kubectl etcd-restore node fix-paths

  # Make them
  sudo kubectl etcd-restore node fix-paths --yes`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.RootFS != "" {
				return command.UsageError(cmd, errors.New("--rootfs is only for inspecting a node"))
			}
			return o.Run(cmd.Context())
		},
	}

	cmd.Flags().BoolVarP(&o.Yes, "yes", "y", false, "make the changes, instead of only showing them")
	return cmd
}

// NodeFixPathsOptions contains the flags of node fix-paths.
type NodeFixPathsOptions struct {
	*NodeOptions
	Yes bool
}

// Run shows the changes, or makes them.
func (o *NodeFixPathsOptions) Run(ctx context.Context) error {
	if o.Yes {
		folder, err := journal.Open(o.StateDir, journal.Options{}) // the lock prevents a new run
		if err != nil {
			return err
		}
		defer folder.Close()
	}

	facts, err := o.look(ctx)
	if err != nil {
		return err
	}

	if o.Yes && o.Format != cli.JSON { // a workstation asks for JSON, and has already printed this
		fmt.Fprintln(o.Streams.ErrOut, cli.FixPathsWait)
	}
	fixes, err := noderestore.FixPaths(ctx, facts, !o.Yes)
	if err != nil {
		return o.withChanges(err, facts.Etcd.File, len(fixes) > 0)
	}

	report := results.FixPathsReport{TypeMeta: cli.Kind("NodeFixPaths"), FixedPaths: nodeapi.FixedPaths{DryRun: !o.Yes, Fixes: []nodeapi.PathFix{}}}
	for _, f := range fixes {
		report.Fixes = append(report.Fixes, nodeapi.PathFix{PathFix: f})
	}

	if !o.Yes {
		return o.Print(o.Streams.Out, report)
	}
	return o.PrintDone(o.Streams, "the paths are fixed", report)
}

// withChanges adds to an error what the command has changed. before is etcd's manifest from its start. barriers
// means that it has begun to put barriers.
func (o *NodeFixPathsOptions) withChanges(err error, before staticpod.File, barriers bool) error {
	now, unread := bounded.ReadFile(before.Path, bounded.File) // a unit has no manifest
	switch {
	case !o.Yes:
		return err
	case unread == nil && before.Manifest != nil && !bytes.Equal(now, before.Manifest.Bytes()):
		err = fmt.Errorf("%w: %s was changed, and etcd may not run yet: %w", nodeapi.ErrPartlyDone, before.Path, err)
	case barriers && !errors.Is(err, datadir.ErrInUse):
		err = fmt.Errorf("%w: old data may already have moved aside: %w", nodeapi.ErrPartlyDone, err)
	default:
		return err
	}
	return hint.Default(err, "show what is left to do: %s", hint.OnNode("status"))
}
