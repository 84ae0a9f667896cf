package archivecmd

import (
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
)

// policyFor returns valid flags that keep at least as much as periods. Earlier releases have also recorded --keep 0.
func policyFor(periods retention.Periods) (p Policy) {
	if !periods.Deletes() {
		return p
	}
	keep := max(periods[retention.EveryMoment], 1)
	p.Keep = flagValue(keep)
	for tier, f := range p.flags() {
		if periods[tier] > keep {
			*f.value = flagValue(periods[tier])
		}
	}
	return p
}

// flagValue returns a period in seconds as the value of a flag, in the largest unit that is exact.
func flagValue(period int64) string {
	if period == retention.Endless {
		return forever
	}
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"d", day}, {"h", time.Hour}, {"min", time.Minute}} {
		if n := retention.Seconds(unit.length); period%n == 0 {
			return fmt.Sprint(period/n, unit.name)
		}
	}
	return fmt.Sprint(period, "s")
}
