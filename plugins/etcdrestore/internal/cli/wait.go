package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// WaitOptions contains the flag of commands that can repeat their checks.
type WaitOptions struct {
	Wait time.Duration
	Soon time.Duration // the checks are expected to pass within this time, so the pauses are shorter until then
}

// AddFlags adds the flags to fs.
func (o *WaitOptions) AddFlags(fs *pflag.FlagSet) {
	fs.DurationVar(&o.Wait, "wait", 0, "keep checking for this long, until all checks pass")
}

// pause returns the time between two rounds of checks. It grows with the cluster, because each round lists all Nodes.
func (o *WaitOptions) pause(last *proof.Report, waited time.Duration) time.Duration {
	const least = 500 * time.Millisecond
	if last == nil {
		return least
	}
	perNode := 2 * time.Millisecond
	if waited < o.Soon {
		perNode = 400 * time.Microsecond
	}
	return max(least, time.Duration(len(last.Nodes))*perNode)
}

// Until repeats the checks until all pass or the time is up.
func (o *WaitOptions) Until(ctx context.Context, ask func(context.Context) (*proof.Report, error)) (*proof.Report, error) {
	for begun := time.Now(); ; {
		report, err := ask(ctx)
		checksFailed := err == nil && report.Err() != nil
		mayPass := checksFailed || errors.Is(err, transport.ErrConnection)
		if !mayPass || time.Since(begun) >= o.Wait {
			return report, err
		}
		pause := min(o.pause(report, time.Since(begun)), o.Wait-time.Since(begun))
		if !task.Wait(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}
