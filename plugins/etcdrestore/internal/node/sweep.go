package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodeprune"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeSweep returns the command "node sweep".
func NewCmdNodeSweep(n *NodeOptions) *cobra.Command {
	o := &NodeSweepOptions{NodeOptions: n}
	var hold, check, otherPrograms bool
	cmd := &cobra.Command{
		Use:    "sweep",
		Hidden: true,
		Short:  "Remove the files that workstations have copied to this node",
		Long: `Removes programs, uploads and job logs, and the private CA keys that older
versions have left in the records of finished operations. The records are kept,
and so are all files that an unfinished operation needs. Nothing is removed
while a workstation is connected.`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case hold:
				o.hold(cmd.Context())
				return nil
			case check:
				return o.refuseInUse()
			case otherPrograms:
				return o.removeOtherPrograms()
			}
			return o.Run()
		},
	}

	cmd.Flags().BoolVar(&o.KeepProgram, "keep-program", false, "keep the running program")
	cmd.Flags().BoolVar(&otherPrograms, "other-programs", false, "only remove the other versions of the running program")
	cmd.Flags().BoolVar(&check, "check", false, "only check that the files are not in use")
	cmd.Flags().BoolVar(&hold, "hold", false, "remove only expired uploads, and protect the files for as long as bytes arrive on standard input")
	return cmd
}

// NodeSweepOptions contains the flags of node sweep.
type NodeSweepOptions struct {
	*NodeOptions
	KeepProgram bool
}

// Run removes the files.
func (o *NodeSweepOptions) Run() error {
	if err := o.refuseInUse(); err != nil {
		return err
	}
	keys, err := o.removeKeys()
	if err != nil {
		return err
	}
	swept, err := agent.Sweep(o.StateDir, o.KeepProgram)
	if err != nil {
		return err
	}
	swept.Removed = append(keys, swept.Removed...)
	return o.PrintDone(o.Streams, "the node is cleaned up", results.SweepReport{TypeMeta: cli.Kind("NodeSweep"), Swept: swept})
}

// hold protects the files of a workstation. It prints a line each second, which shows the workstation that the link works.
// An echo of the input would wait behind an upload.
func (o *NodeSweepOptions) hold(ctx context.Context) {
	for _, dir := range o.lendingDirs() {
		scratch.Expire(dir, o.refuseInUse)
	}
	ctx, stop := context.WithCancel(ctx)
	var beating sync.WaitGroup
	beating.Go(func() {
		for task.Wait(ctx, time.Second) {
			fmt.Fprintln(o.Streams.Out)
		}
	})
	agent.Hold(ctx, o.StateDir, o.Streams.In)
	stop()
	beating.Wait()
}

func (o *NodeSweepOptions) removeOtherPrograms() error {
	if err := o.refuseUnfinished(); err != nil {
		return err
	}
	return agent.RemoveOtherPrograms(o.StateDir)
}

// removeKeys removes private keys of CAs that older versions have left in finished runs.
func (o *NodeSweepOptions) removeKeys() (paths []string, err error) {
	runs, err := o.runs()
	if err != nil {
		return nil, err
	}

	items, err := nodeprune.Find(nodeprune.Request{Folder: o.StateDir, Runs: runs})
	for _, i := range items {
		if i.Kind != nodeprune.Keys {
			continue
		}
		if err := nodeprune.Remove(i); err != nil {
			return paths, err
		}
		paths = append(paths, i.Path)
	}
	return paths, err
}

// refuseInUse returns an error if a run, an upload, a job or a workstation may need the files.
func (o *NodeSweepOptions) refuseInUse() error {
	if err := o.refuseUnfinished(); err != nil {
		return err
	}
	return agent.CheckIdle(o.StateDir)
}

// refuseUnfinished returns an error while a run is unfinished, because the run may need the files.
func (o *NodeSweepOptions) refuseUnfinished() error {
	if journal.Busy(o.StateDir) {
		return output.WithHint(fmt.Errorf("%w in %s", journal.ErrLocked, o.StateDir), "wait for it: %s", hint.OnNode("runs"))
	}
	runs, err := o.runs()
	if err != nil {
		return err
	}
	for _, r := range runs {
		if err := r.Unfinished(); err != nil {
			return err
		}
	}
	return nil
}
