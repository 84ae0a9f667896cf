package node

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
)

// NewCmdNodePeerPort returns the command "node peer-port", which workstations use before a rejoin.
func NewCmdNodePeerPort(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "peer-port [URL...]",
		Hidden: true,
		Short:  "Try a connection between the peer ports of two nodes",
		Long: `Connect to the peer URLs of another node. Without URLs, listen at the peer URLs
of this node unless etcd does, print an empty line, and wait for the end of
standard input.`,
		RunE: func(cmd *cobra.Command, urls []string) error {
			if len(urls) > 0 {
				return noderejoin.Reach(cmd.Context(), urls)
			}
			return o.listenAsPeer(cmd.Context())
		},
	}
}

func (o *NodeOptions) listenAsPeer(ctx context.Context) error {
	facts, err := o.look(ctx)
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
