package node

import (
	"context"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

const install = "install"

// NewCmdNodeInstall returns the command "node install". The transport for helper pods needs it, because
// their image has no tool that hashes a file.
func NewCmdNodeInstall(*NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use: install + " SHA256", Hidden: true, Args: cobra.ExactArgs(1),
		Short: "Install this program on a node",
		RunE: func(_ *cobra.Command, args []string) error {
			program, err := os.Executable()
			if err != nil {
				return err
			}
			return agent.InstallProgram(program, transport.Program{SHA256: args[0]}.Path(), args[0])
		},
	}
}

// NewCmdNodeAgentPod returns the command "node agent-pod", for jobs that run as static pods. The
// transport for helper pods uses it.
func NewCmdNodeAgentPod(n *NodeOptions) *cobra.Command {
	cmd := &cobra.Command{Use: "agent-pod", Hidden: true, Short: "Manage jobs that run as static pods on this node"}
	command.Group(cmd)
	cmd.AddCommand(newCmdAgentLeave(n), newCmdAgentRun(n))
	return cmd
}

func newCmdAgentLeave(n *NodeOptions) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use: "leave --name NAME", Args: command.NoArgs,
		Short: "Start the job in the manifest on standard input",
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := bounded.Read(n.Streams.In, bounded.NodeMessage)
			if err != nil {
				return err
			}
			return n.Agents().Leave(cmd.Context(), name, text)
		},
	}

	cmd.Flags().StringVar(&name, "name", "", "`NAME` of the job")
	return cmd
}

func newCmdAgentRun(n *NodeOptions) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use: "run --name NAME -- ARG...", Args: cobra.MinimumNArgs(1),
		Short: "Run a job, and remove its manifest at the end",
		RunE: func(cmd *cobra.Command, args []string) error {
			return n.Agents().Run(cmd.Context(), name, args, func(ctx context.Context, log io.Writer) int {
				return n.Execute(ctx, cli.Streams{In: strings.NewReader(""), Out: log, ErrOut: log}, args)
			})
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "`NAME` of the job")
	return cmd
}
