package etcdrestore

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// kubectlScript is the program with which kubectl (from 1.26) completes the arguments of the plugin. It
// must be in PATH as kubectl_complete-etcd_restore.
const kubectlScript = `#!/bin/sh
# Completes "kubectl etcd-restore": on PATH as kubectl_complete-etcd_restore.
exec kubectl etcd-restore __complete "$@"
`

// addCompletion adds cobra's completion command, with a subcommand for kubectl.
func addCompletion(root *cobra.Command, streams cli.Streams) {
	command.Builtin(root)
	for _, cmd := range root.Commands() {
		if cmd.Name() == "completion" {
			cmd.AddCommand(newCmdCompletionKubectl(streams))
		}
	}
}

func newCmdCompletionKubectl(streams cli.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "kubectl",
		Short: "Generate the helper that kubectl uses to complete its plugin",
		Long: `kubectl 1.26 and later runs this script to complete the arguments of
kubectl etcd-restore. The script must be on PATH, and the shell must have loaded
kubectl's own completion.`,
		Example: `  kubectl etcd-restore completion kubectl > kubectl_complete-etcd_restore
  sudo install -m 755 kubectl_complete-etcd_restore /usr/local/bin`,
		Args: command.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprint(streams.Out, kubectlScript)
			return err
		},
	}
}
