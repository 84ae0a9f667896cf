package node

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodePeerPort returns the command "node peer-port", which workstations use before a rejoin.
func NewCmdNodePeerPort(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "peer-port",
		Hidden: true,
		Short:  "Listen at the peer port of this node, so that other nodes can try it",
		Long: `Listens at the peer URLs of this node unless etcd does, prints an empty line,
and waits for the end of standard input.`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.listenAsPeer(cmd.Context()) },
	}
}

func (o *NodeOptions) listenAsPeer(ctx context.Context) error {
	facts, err := o.Look(ctx)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, o.Streams.In) // an error is an end, too
		stop()
	}()
	noderejoin.Listen(ctx, &facts.Etcd, func() { fmt.Fprintln(o.Streams.Out) })
	return nil
}
