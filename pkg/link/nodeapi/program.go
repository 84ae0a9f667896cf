package nodeapi

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
)

// SweepExceptProgram is Sweep, but keeps this version of the program for the next command.
func (c Client) SweepExceptProgram(ctx context.Context) (agent.Swept, error) {
	return ask[agent.Swept](ctx, c, request{args: command("sweep", "--keep-program").json(), timeout: checkTimeout})
}
