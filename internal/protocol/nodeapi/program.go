package nodeapi

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/transport/sweep"
)

// SweepExceptProgram is Sweep, but keeps this version of the program for the next command.
func (c Client) SweepExceptProgram(ctx context.Context) (sweep.Swept, error) {
	return ask[sweep.Swept](ctx, c, request{args: command("sweep", "--keep-program").json(), timeout: checkTimeout})
}
