package archivecmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// The tiers of a policy, in the order of its flags.
const (
	everyMoment = iota
	daily
	weekly
	monthly
	tiers
)

// retention is the meaning of a policy: for how many seconds each tier keeps its data.
type retention [tiers]int64

// endless is the age for data that is never deleted. It is the largest number that all readers of JSON keep exact.
const endless = 1<<53 - 1

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

func retentionOf(r archive.PolicyRecord) retention {
	return retention{r.Keep, r.Daily, r.Weekly, r.Monthly}
}

// deletes reports whether the policy ever deletes anything.
func (r retention) deletes() bool { return r[everyMoment] != endless }

// lossUnknown is the value of --give-up for all that a policy keeps whose record is missing or cannot be read.
const lossUnknown = "unknown"

// lossTimelines is the value of --give-up for the ends of earlier timelines, which every policy keeps.
const lossTimelines = "timelines"

// losses returns the values of --give-up: one for each tier, in their order, and then the values that are not tiers.
func losses() []string {
	return []string{"changes", "daily", "weekly", "monthly", lossUnknown, lossTimelines}
}

// lossesFrom returns the tiers of which r deletes something that other keeps, as values of --give-up.
func (r retention) lossesFrom(other retention) (names []string) {
	for tier, age := range other {
		if r[tier] < age && !r.finerKeeps(tier, age) {
			names = append(names, losses()[tier])
		}
	}
	return names
}

// keepsLess reports whether r deletes anything that other keeps.
func (r retention) keepsLess(other retention) bool { return len(r.lossesFrom(other)) > 0 }

// hasTiers reports whether the policy keeps daily, weekly or monthly snapshots.
func (r retention) hasTiers() bool { return r[daily]+r[weekly]+r[monthly] > 0 }

// finerKeeps reports whether the finer tiers keep all that a tier would keep with an age. That age counts from the end
// of a period. Weeks do not replace months, because they begin on other days.
func (r retention) finerKeeps(tier int, age int64) bool {
	finer := r[everyMoment]
	if tier > daily {
		finer = max(finer, r[daily])
	}
	return finer >= min(endless, age+seconds([tiers]time.Duration{0, day, week, month}[tier]))
}

// String returns what the policy keeps, in words.
func (r retention) String() string {
	var parts []string
	for tier, what := range [tiers]string{"every point in time", "daily snapshots", "weekly snapshots", "monthly snapshots"} {
		if tier == everyMoment || r[tier] > 0 {
			parts = append(parts, what+" "+howLong(r[tier]))
		}
	}
	return strings.Join(parts, ", ")
}

// howLong returns an age in seconds as words, in the largest unit that is exact.
func howLong(age int64) string {
	if age == endless {
		return forever
	}
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"year", year}, {"day", day}, {"hour", time.Hour}, {"minute", time.Minute}} {
		if n := seconds(unit.length); age > 0 && age%n == 0 {
			return "for " + output.Count(int(age/n), unit.name)
		}
	}
	return "for " + output.Count(int(age), "second")
}

// policy returns valid flags that keep at least as much as r. Earlier releases have also recorded --keep 0.
func (r retention) policy() (p Policy) {
	if !r.deletes() {
		return p
	}
	r[everyMoment] = max(r[everyMoment], 1)
	for tier, f := range p.flags() {
		if tier == everyMoment || r[tier] > r[everyMoment] {
			*f.value = flagValue(r[tier])
		}
	}
	return p
}

// flagValue returns an age in seconds as the value of a flag, in the largest unit that is exact.
func flagValue(age int64) string {
	if age == endless {
		return forever
	}
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"d", day}, {"h", time.Hour}, {"min", time.Minute}} {
		if n := seconds(unit.length); age%n == 0 {
			return fmt.Sprint(age/n, unit.name)
		}
	}
	return fmt.Sprint(age, "s")
}
