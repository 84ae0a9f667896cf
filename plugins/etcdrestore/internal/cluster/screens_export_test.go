package cluster

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// Opener replaces cli.OpenAny, which starts ssh or pods.
type Opener func(context.Context, *cli.ClusterOptions) *fleet.Fleet

// NewCmdStatusWith returns the command "status", whose nodes come from open.
func NewCmdStatusWith(streams cli.Streams, opts *cli.Options, open Opener) *cobra.Command {
	o := &StatusOptions{ClusterOptions: cli.ClusterOptions{Options: opts, Streams: streams}}
	return withRun(NewCmdStatus(streams, opts), o, func(ctx context.Context, args []string) error {
		o.Snapshots = args
		status, err := o.diagnose(ctx, open(ctx, &o.ClusterOptions))
		if err != nil {
			return err
		}
		return o.Print(streams.Out, status)
	})
}

// NewCmdRecoverWith returns the command "recover", whose nodes come from open. Its argument is a local file.
func NewCmdRecoverWith(streams cli.Streams, opts *cli.Options, open Opener) *cobra.Command {
	o := &RecoverOptions{ClusterOptions: cli.ClusterOptions{Options: opts, Streams: streams}}
	return withRun(NewCmdRecover(streams, opts), o, func(ctx context.Context, args []string) error {
		if len(args) > 0 {
			o.Backup = args[0]
			o.given = clusterrestore.NewSource(snapshot.Input{Path: o.Backup}, nil)
			defer o.given.Close()
			o.local = new(fleet.ReadSnapshot(ctx, &o.given.Input))
		}
		return o.recover(ctx, open(ctx, &o.ClusterOptions))
	})
}

// flagged are the options of a command.
type flagged interface {
	AddFlags(*pflag.FlagSet)
	Validate() error
}

// withRun binds the flags of a command to o, and lets the command call run instead of the method Run.
func withRun(cmd *cobra.Command, o flagged, run func(ctx context.Context, args []string) error) *cobra.Command {
	cmd.ResetFlags()
	o.AddFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cli.SplitLists(cmd.Flags())
		if err := o.Validate(); err != nil {
			return command.UsageError(cmd, err)
		}
		return run(cmd.Context(), args)
	}
	return cmd
}

// Screen is what recover shows before a remedy.
type Screen = screen

// RecoverThrough runs recover on the cluster that wrap makes from the real one. It returns the screens of the remedies.
func (o *RecoverOptions) RecoverThrough(ctx context.Context, open Opener, wrap func(remedy.Cluster) remedy.Cluster) ([]*Screen, error) {
	r := o.newRecovering(open(ctx, &o.ClusterOptions))
	result, err := remedy.Recover(ctx, wrap(r), r, r.request())
	err = r.describe(ctx, result, err)
	return r.report.Remedies, err
}
