package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// newCmdNodeRequest returns the command "node request", which receives all simple requests of package nodeapi.
func newCmdNodeRequest(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "request NAME [JSON|-]",
		Hidden: true,
		Short:  "Answer a request of a workstation, in JSON",
		// Args is not set, because then the arguments would be searched for archives.
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := command.Between(1, 2, "a NAME and its input")(cmd, args); err != nil {
				return err
			}
			return o.answer(cmd.Context(), args[0], strings.Join(args[1:], ""))
		},
	}
}

// answer carries out a request, and prints its answer. argument is its input, or "-" for standard input.
func (o *NodeOptions) answer(ctx context.Context, name, argument string) (err error) {
	input := []byte(argument)
	if argument == cli.Stdin {
		if input, err = bounded.Read(snapshot.Interruptible(ctx, o.Streams.In), bounded.NodeMessage); err != nil {
			return fmt.Errorf("read the request: %w", err)
		}
	}
	work, err := o.Accept(name, input)
	if err != nil {
		return err
	}

	answer, err := work(ctx)
	if answer == nil {
		return o.AsOnNode(err)
	}
	if writeErr := output.WriteJSON(o.Streams.Out, answer); writeErr != nil && err == nil {
		return fmt.Errorf("the request is done, but %w: %w", cli.ErrReport, writeErr)
	}
	return o.AsOnNode(err)
}
