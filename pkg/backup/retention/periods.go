package retention

import (
	"context"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// The tiers of a policy, which are the indexes of Periods.
const (
	EveryMoment = iota
	Daily
	Weekly
	Monthly
	Tiers // their number
)

// Months and years have their greatest length, so that a policy never keeps less than the user expects.
const (
	Day   = 24 * time.Hour
	Week  = 7 * Day
	Month = 31 * Day
	Year  = 366 * Day
)

// Periods is the meaning of a policy: for how many seconds each tier keeps its data. 0: there is no such tier.
type Periods [Tiers]int64

// Endless is the period for data that is never deleted. It is the largest number that all readers of JSON keep exact.
const Endless = 1<<53 - 1

// Everything returns the policy that deletes nothing.
func Everything() Periods { return Periods{EveryMoment: Endless} }

// Seconds returns a duration as a period.
func Seconds(d time.Duration) int64 { return int64(d / time.Second) }

// PeriodsOf returns the policy in a record.
func PeriodsOf(r archive.PolicyRecord) Periods { return Periods{r.Keep, r.Daily, r.Weekly, r.Monthly} }

// Deletes reports whether the policy ever deletes anything.
func (p Periods) Deletes() bool { return p[EveryMoment] != Endless }

// From returns what the policy keeps if its periods end at start. now is the current time.
func (p Periods) From(start, now time.Time) archive.Policy {
	since := func(tier int) time.Time {
		switch {
		case p[tier] == Endless:
			return time.Unix(0, 0)
		case p[tier] == 0 && tier != EveryMoment:
			return time.Time{}
		}
		return start.Add(-time.Duration(p[tier]) * time.Second)
	}
	return archive.Policy{Since: since(EveryMoment), Daily: since(Daily), Weekly: since(Weekly), Monthly: since(Monthly), Now: now}
}

// At returns what the policy keeps of an archive, counted back from its end or from now, whichever is earlier.
func (p Periods) At(ctx context.Context, a *archive.Archive, now time.Time) (archive.Policy, error) {
	start, err := a.RetentionStart(ctx, now)
	return p.From(start, now), err
}

// LossesFrom returns the tiers of which p deletes something that other keeps, as values of --give-up.
func (p Periods) LossesFrom(other Periods) (names []string) {
	for tier, period := range other {
		if p[tier] < period && !p.FinerKeeps(tier, period) {
			names = append(names, Losses()[tier])
		}
	}
	return names
}

// hasTiers reports whether the policy keeps daily, weekly or monthly snapshots.
func (p Periods) hasTiers() bool { return p[Daily]+p[Weekly]+p[Monthly] > 0 }

// FinerKeeps reports whether the finer tiers keep all that a tier would keep for a period. That period counts from the
// end of a day, week or month. Weeks do not replace months, because they begin on other days.
func (p Periods) FinerKeeps(tier int, period int64) bool {
	finer := p[EveryMoment]
	if tier > Daily {
		finer = max(finer, p[Daily])
	}
	return finer >= min(Endless, period+Seconds([Tiers]time.Duration{0, Day, Week, Month}[tier]))
}

// String returns what the policy keeps, in words.
func (p Periods) String() string {
	var parts []string
	for tier, what := range [Tiers]string{"every point in time", "daily snapshots", "weekly snapshots", "monthly snapshots"} {
		if tier == EveryMoment || p[tier] > 0 {
			parts = append(parts, what+" "+howLong(p[tier]))
		}
	}
	return strings.Join(parts, ", ")
}

// howLong returns a period as words, in the largest unit that is exact.
func howLong(period int64) string {
	if period == Endless {
		return "forever"
	}
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"year", Year}, {"day", Day}, {"hour", time.Hour}, {"minute", time.Minute}} {
		if n := Seconds(unit.length); period > 0 && period%n == 0 {
			return "for " + english.Plural(int(period/n), unit.name, "")
		}
	}
	return "for " + english.Plural(int(period), "second", "")
}
