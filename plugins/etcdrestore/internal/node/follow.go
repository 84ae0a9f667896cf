package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeFollow returns the command "node follow", which workstations use.
func NewCmdNodeFollow(n *NodeOptions) *cobra.Command {
	o := &NodeFollowOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:    "follow [RUN]",
		Hidden: true,
		Short:  "Follow a restore of this node",
		Long: `Prints all earlier events, and then new ones as they happen. Each line is JSON:
{"record": ...} is a line of the journal. The command ends when the restore is
finished, or if no process works on it. The last line is {"state": ...}, an item
of node runs -o json. If the --job has ended without starting a restore, it is
{"absent": "reason"}.`,
		Args: command.Between(0, 1, "one RUN"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.Run(cmd.Context(), cli.RunArgument(args))
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// NodeFollowOptions contains the flags of node follow.
type NodeFollowOptions struct {
	*NodeOptions
	Appear time.Duration // how long to wait for the start of the run
	Job    string        // job that creates the run
}

// AddFlags adds the flags to fs.
func (o *NodeFollowOptions) AddFlags(fs *pflag.FlagSet) {
	fs.DurationVar(&o.Appear, "appear-timeout", 0, "how long to wait for the start of the run")
	fs.StringVar(&o.Job, "job", "", "`NAME` of the job that creates the run: stop waiting if it has ended")
}

// errAbsent is returned if there is no run, and no job that would create one.
var errAbsent = errors.New("nothing was started")

// Run prints the records of a run while they are written.
func (o *NodeFollowOptions) Run(ctx context.Context, name string) error {
	run, err := o.await(ctx, name)
	if errors.Is(err, errAbsent) {
		return output.WriteJSON(o.Streams.Out, nodeapi.Line{Absent: err.Error()})
	} else if err != nil {
		return err
	}
	end, busy, err := journal.Follow(ctx, o.RunsFolder(), run.Name, func(r journal.Record) error {
		return output.WriteJSON(o.Streams.Out, nodeapi.Line{Record: &r})
	})
	state := nodeapi.NewRun(end, busy)
	return errors.Join(err, output.WriteJSON(o.Streams.Out, nodeapi.Line{State: &state}))
}

// await waits for the start of the run.
func (o *NodeFollowOptions) await(ctx context.Context, name string) (journal.Summary, error) {
	for begun := time.Now(); ; {
		run, err := o.FindRun(name)
		if !errors.Is(err, journal.ErrNoRun) || time.Since(begun) > o.Appear {
			return run, err
		}
		if why := o.absent(name); why != nil {
			return journal.Summary{}, why
		}
		if !task.Wait(ctx, 100*time.Millisecond) {
			return journal.Summary{}, ctx.Err()
		}
	}
}

// absent returns why a run will never be created: its job has ended. If the job's static pod still
// exists, the kubelet will restart the job. absent is only called while there is no run, because it
// briefly takes the job's lock.
func (o *NodeFollowOptions) absent(name string) error {
	if o.Job == "" {
		return nil
	}
	runs, err := agent.IsJobRunning(o.Logs(), o.Job)
	if err != nil {
		return err
	}
	if runs || o.Agents().Placed(o.Job) {
		return nil
	}
	if _, err := o.FindRun(name); !errors.Is(err, journal.ErrNoRun) {
		return nil // it was created in the meantime
	}

	why, err := agent.LastWords(o.Logs(), o.Job)
	if err != nil {
		return err
	}
	if why == "" {
		why = "its job ended without an error message"
	}
	return fmt.Errorf("%w: %s", errAbsent, why)
}
