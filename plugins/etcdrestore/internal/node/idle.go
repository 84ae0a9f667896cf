package node

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeserver"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

const idle = "idle"

func inWorkPod() bool { return os.Getenv(node.VarPod) != "" }

// idleLimit is how long a work pod runs without a request. It holds etcd's claims, so it must not outlive a workstation
// for long.
const idleLimit = 2 * time.Minute

// newCmdNodeIdle returns the command "node idle", which is the first process of a work pod.
func newCmdNodeIdle() *cobra.Command {
	return &cobra.Command{
		Use:    idle,
		Hidden: true,
		Short:  "Wait until no other process has run in this container for two minutes",
		Args:   command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !inWorkPod() {
				return nodeserver.ErrNoWorkPod
			}
			awaitIdle(cmd.Context())
			return nil
		},
	}
}

func awaitIdle(ctx context.Context) {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for used := time.Now(); time.Since(used) < idleLimit; {
		if processes, _ := filepath.Glob("/proc/[0-9]*"); len(processes) > 1 { // the pattern is valid
			used = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
