package node

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeLeave returns the command "node leave", which transport.Detach runs.
func NewCmdNodeLeave(n *NodeOptions) *cobra.Command {
	o := &NodeLeaveOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:    "leave --name NAME -- ARGS...",
		Hidden: true,
		Short:  "Run a command of this program detached",
		Long: `The job continues after the caller has ended. If a job with this name is
running, nothing is done. The output is JSON with the location of the job's
files.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Job.Args = args
			if cmd.ArgsLenAtDash() != 0 || len(args) == 0 {
				return command.UsageError(cmd, errors.New("-- ARGS is missing"))
			}
			return o.Run(cmd.Context())
		},
	}

	cmd.Flags().StringVar(&o.Job.Name, "name", "", "`NAME` of the job")
	return cmd
}

// NodeLeaveOptions contains the flags of node leave.
type NodeLeaveOptions struct {
	*NodeOptions
	Job transport.Job
}

// Run starts the job.
func (o *NodeLeaveOptions) Run(ctx context.Context) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	left, err := agent.Host{Program: program, Folder: o.Logs(), Env: os.Environ()}.Leave(ctx, o.Job)
	if err != nil {
		return err
	}
	return json.NewEncoder(o.Streams.Out).Encode(left)
}
