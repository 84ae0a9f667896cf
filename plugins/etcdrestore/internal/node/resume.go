package node

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeResume returns the command "node resume".
func NewCmdNodeResume(o *NodeOptions) *cobra.Command {
	var s settings.Settings
	cmd := &cobra.Command{
		Use:   "resume [RUN]",
		Short: "Resume an interrupted restore",
		Long: `Use node resume after a crash or a power failure, or after you have fixed an
error. RUN is a run ID, by default that of the unfinished restore. An
interrupted rollback continues as a rollback.`,
		Example: `  sudo kubectl etcd-restore node resume`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.validateWork(cli.NodeResumeFlags, s); err != nil {
				return command.UsageError(cmd, err)
			}

			return o.withRun(cmd.Context(), args, s, func(run *journal.Run, work noderun.Options) error {
				plan := run.Plan()
				switch {
				case noderejoin.IsPlan(plan):
					return noderejoin.Resume(cmd.Context(), run, work)
				case noderebuild.IsPlan(plan):
					return noderebuild.Resume(cmd.Context(), run, work)
				}
				return noderestore.Resume(cmd.Context(), run, work)
			})
		},
		Args:              command.Between(0, 1, "one RUN"),
		ValidArgsFunction: o.completeRuns,
	}

	cli.NodeResumeFlags.Add(cmd.Flags(), &s)
	return cmd
}

// withRun calls do with the run in the arguments.
func (o *NodeOptions) withRun(ctx context.Context, args []string, s settings.Settings, do func(*journal.Run, noderun.Options) error) error {
	folder, run, err := o.open(args)
	if err != nil {
		return err
	}
	defer folder.Close()
	return o.work(ctx, s, func(work noderun.Options) (*journal.Run, error) { return run, do(run, work) })
}

// resumeNamed opens a run by its name or decision ID. Without arguments, it opens the unfinished run.
func (o *NodeOptions) resumeNamed(folder *journal.Folder, args []string) (*journal.Run, error) {
	name := cli.RunArgument(args)
	if noderestore.IsDecision(name) {
		runs, err := journal.List(folder.Path)
		if err != nil {
			return nil, err
		}
		found, err := noderestore.Find(runs, name)
		if err != nil {
			return nil, err
		}
		name = found.Name
	}
	return folder.Resume(name)
}

// open locks the directory and opens the run in the arguments.
func (o *NodeOptions) open(args []string) (*journal.Folder, *journal.Run, error) {
	folder, err := journal.Open(o.StateDir, journal.Options{})
	if err != nil {
		return nil, nil, err
	}

	run, err := o.resumeNamed(folder, args)
	switch {
	case errors.Is(err, journal.ErrCorrupt):
		err = output.WithHint(err, "repair it by hand: the original manifests are in the subdirectory \"kept\" of the restore record, and the disabled ones are in %s; then move the record out of %s",
			nodesetup.ParkedDir(o.Node().Setup().Manifests), o.StateDir)
	case errors.Is(err, journal.ErrNoRun):
		next := hint.Advise("list them: %s", hint.OnNode("runs"))
		if last := o.toUndo(); last != "" {
			next = hint.Advise("%s; to restore the old data of the last one: %s", next, hint.OnNode("rollback", last).Switch("to-old-data"))
		}
		err = output.WithHint(err, "%s", next)
	}
	if err != nil {
		folder.Close()
		return nil, nil, err
	}
	return folder, run, nil
}

// toUndo returns the name of the newest restore if it has left old data on this host, and is not a rollback. Otherwise it
// returns "".
func (o *NodeOptions) toUndo() string {
	summaries, _ := o.Runs() // the caller has handled this error
	var runs []nodeapi.Run
	for _, s := range summaries {
		runs = append(runs, nodeapi.NewRun(s, false))
	}

	restore, err := nodeapi.NewHistory(runs).ToUndo()
	if err != nil || !restore.HasOldData {
		return ""
	}
	if run := nodeapi.FindRun(runs, restore.ID); run.OldData != "" {
		return run.Name
	}
	return ""
}
