package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// WaitOptions contains the flag of commands that can repeat their checks.
type WaitOptions struct {
	Wait time.Duration
}

// AddFlags adds the flags to fs.
func (o *WaitOptions) AddFlags(fs *pflag.FlagSet) {
	fs.DurationVar(&o.Wait, "wait", 0, "keep checking for this long, until all checks pass")
}

// checkInterval is the time between two rounds of checks.
const checkInterval = 500 * time.Millisecond

// Until repeats the checks until all pass or the time is up.
func (o *WaitOptions) Until(ctx context.Context, ask func(context.Context) (*proof.Report, error)) (*proof.Report, error) {
	for begun := time.Now(); ; {
		report, err := ask(ctx)
		mayPass := errors.Is(err, transport.ErrConnection) || err == nil && report.Err() != nil
		if !mayPass || time.Since(begun) >= o.Wait {
			return report, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(checkInterval):
		}
	}
}
