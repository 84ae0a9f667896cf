package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// newCmdNodeHold returns the command "node hold".
func newCmdNodeHold(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "hold",
		Hidden: true,
		Short:  "Protect the uploads and programs while bytes arrive on standard input",
		Args:   command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.hold(cmd.Context())
			return nil
		},
	}
}

// hold protects the files of a workstation. It prints a line each second, which shows the workstation that the link works.
// An echo of the input would wait behind an upload.
func (o *NodeOptions) hold(ctx context.Context) {
	o.ExpireUploads()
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
