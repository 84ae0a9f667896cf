package archivecmd

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// silence is a period of which the archive has no changes.
type silence struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// minSilence is the shortest period without an archiver that is reported.
const minSilence = time.Minute

// silences returns the periods longer than minSilence in which no archiver was running. Changes cover the
// time since the previous changes, unless that is much longer than usual. A snapshot only covers its own
// time.
func silences(l *archive.Line) []silence {
	all := []silence{}
	var heard, changes []time.Time
	var unlisted []silence
	for _, f := range l.Bases {
		if f.Partial() && len(f.Changes) > 0 {
			unlisted = append(unlisted, silence{f.Taken, f.Changes[0].Until})
		}
		heard = append(heard, f.Taken)
		for _, p := range f.Changes {
			changes = append(changes, p.Until)
		}
	}
	heard = append(heard, changes...)
	slices.SortFunc(heard, time.Time.Compare)
	slices.SortFunc(changes, time.Time.Compare)

	usual := time.Duration(math.MaxInt64) // between two changes; unknown until there are at least two
	if n := len(changes); n > 1 {
		var pauses []time.Duration
		for i := 1; i < n; i++ {
			pauses = append(pauses, changes[i].Sub(changes[i-1]))
		}
		slices.Sort(pauses)
		usual = max(minSilence, 3*pauses[len(pauses)/2])
	}

	for i := 1; i < len(heard); i++ {
		from := heard[i-1]
		to := heard[i]
		next, _ := slices.BinarySearchFunc(changes, to, time.Time.Compare)
		if to.Sub(from) > minSilence && (next == len(changes) || changes[next].Sub(from) > usual) {
			all = append(all, silence{from, to})
		}
	}

	return slices.DeleteFunc(all, func(s silence) bool {
		return slices.ContainsFunc(unlisted, func(u silence) bool { return s.From.Before(u.To) && s.To.After(u.From) })
	})
}

// inactiveLines returns the most recent silences as text for the user.
func inactiveLines(silences []silence) (lines []string) {
	const most = 5
	older := max(0, len(silences)-most)
	for _, s := range silences[older:] {
		lines = append(lines, fmt.Sprintf("from %s for %s", s.From.Local().Format(LocalTime), s.To.Sub(s.From).Round(time.Second)))
	}
	if older > 0 {
		lines = append(lines, fmt.Sprintf("and %d earlier ones, which -w json lists", older))
	}
	return append(lines, "no archiver was running; changes from then have a later date")
}
