package node

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeTell returns the command "node tell", which workstations use.
func NewCmdNodeTell(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "tell go|abort|release [RUN]",
		Hidden: true,
		Short:  "Continue or cancel a restore of this node",
		Long: `"go" starts a prepared restore that waits with --hold. "abort" rolls it back at
any step before the commit, and overrides "go". "release" states that no old
controller manager or scheduler runs after the commit, so that the restore
removes their leases.

The command can be repeated. If it comes too late, it is refused.`,
		Args: func(cmd *cobra.Command, args []string) error {
			signals := []journal.Signal{journal.Go, journal.Abort, journal.Release}
			if len(args) == 0 || len(args) > 2 || !slices.Contains(signals, journal.Signal(args[0])) {
				return command.UsageError(cmd, fmt.Errorf("go, abort or release expected, and then a RUN at most, got %q", args))
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			return o.tell(journal.Signal(args[0]), cli.RunArgument(args[1:]))
		},
	}
}

func (o *NodeOptions) tell(signal journal.Signal, name string) error {
	run, err := o.find(name)
	if err != nil {
		return err
	}

	goesForward := run.State.Outcome == "" && !run.State.GoingBack
	if signal == journal.Abort && noderejoin.IsPlan(run.Plan) && goesForward && journal.Busy(o.runsFolder()) {
		return output.WithHint(fmt.Errorf("%w: run %s is a rejoin, which accepts no commands while it is in progress", noderestore.ErrTooLate, run.Name),
			"wait until it has ended, then roll it back if it is not complete: %s", hint.OnNode("runs", run.Name))
	}

	if err := noderestore.Tell(o.runsFolder(), run, signal); err != nil {
		return err
	}

	if run, err = o.find(run.Name); err != nil {
		return err
	}
	return o.Print(o.Streams.Out, toldReport{cli.Kind("NodeTold"), string(signal), nodeapi.NewRun(run, journal.Busy(o.runsFolder()))})
}

// find returns a run by its name or decision ID.
func (o *NodeOptions) find(name string) (journal.Summary, error) {
	runs, err := journal.List(o.runsFolder())
	if err != nil {
		return journal.Summary{}, cannotList(err)
	}
	run, err := noderestore.Find(runs, name)
	if err != nil {
		err = output.WithHint(fmt.Errorf("%w in %s", err, o.runsFolder()), "list them: %s", hint.OnNode("runs"))
	}
	return run, err
}

// toldReport is the output of node tell -o json.
type toldReport struct {
	cli.TypeMeta
	Word string      `json:"word"`
	Run  nodeapi.Run `json:"run"` // state at that time
}

func (r toldReport) Words() string {
	var p output.Page
	p.Line("Sent to restore %s: %s.", r.Run.Name, r.Word)
	p.Line("%s", r.Run.Line())
	if !r.Run.Working && !r.Run.Finished() {
		p.Line("No process is working on the restore. The command applies when it is resumed.")
	}
	return p.String()
}
