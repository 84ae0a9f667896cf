package archivecmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// timelineGroup is one timeline, or a series of timelines that only have snapshots. Kubernetes compacts every five
// minutes, so each nightly "archive --once" begins a timeline.
type timelineGroup []archiveLineOf

// The list of a series has room for a month on one screen.
const (
	timesPerRow = 3
	listedTimes = 33
)

// singleSnapshots returns the times of a timeline's snapshots, or nil if it also has changes, or has lost some.
func singleSnapshots(l *archive.Line) (taken []time.Time) {
	if len(l.LostPeriods()) > 0 || len(l.Gaps()) > 0 {
		return nil
	}
	for _, f := range l.Bases {
		if len(f.Changes) > 0 {
			return nil
		}
		taken = append(taken, f.Taken)
	}
	return taken
}

// groupSeries groups consecutive timelines that only have snapshots. A restore begins a new group.
func groupSeries(lines []archiveLineOf) (groups []timelineGroup) {
	for i, l := range lines {
		if i > 0 && l.continuesSeries(lines[i-1]) {
			last := len(groups) - 1
			groups[last] = append(groups[last], l)
		} else {
			groups = append(groups, timelineGroup{l})
		}
	}
	return groups
}

// continuesSeries reports whether both timelines only have snapshots, and no restore between them is known.
func (l archiveLineOf) continuesSeries(previous archiveLineOf) bool {
	if l.singles == nil || previous.singles == nil {
		return false
	}
	if l.Continues == nil {
		return l.Unread != ""
	}
	return l.Continues.Why == archive.Forgotten
}

// isSeries reports whether the group has several snapshots, and no changes.
func (g timelineGroup) isSeries() bool { return len(g) > 1 || len(g[0].singles) > 1 }

// beginsAfterCompaction reports whether the group is a series that began for the usual reason.
func (g timelineGroup) beginsAfterCompaction() bool {
	origin := g[0].Continues
	return g.isSeries() && origin != nil && origin.Why == archive.Forgotten
}

// describe adds the facts of a series to t, with the times of its snapshots.
func (g timelineGroup) describe(t *output.FactSheet) { g.addFacts(t, g.timeRows()) }

// summarize adds the facts of a series to t.
func (g timelineGroup) summarize(t *output.FactSheet) { g.addFacts(t, nil) }

// timeRows returns the times of the snapshots, as they follow a URL.
func (g timelineGroup) timeRows() []string {
	var times []string
	for _, l := range g {
		for _, taken := range l.singles {
			roundedUp := taken.Add(time.Second - 1) // an earlier time selects the previous snapshot
			times = append(times, "@"+roundedUp.Local().Format("2006-01-02T15:04:05"))
		}
	}

	count := len(times)
	if count > listedTimes {
		times = lastOfEachDay(times)
		times = times[max(0, len(times)-listedTimes):]
	}

	var rows []string
	for row := range slices.Chunk(times, timesPerRow) {
		rows = append(rows, strings.Join(row, "  "))
	}
	if others := count - len(times); others > 0 {
		rows = append(rows, fmt.Sprintf("and %d more, from %s on", others, g[0].First.Local().Format(time.DateOnly)))
	}
	return rows
}

func (g timelineGroup) addFacts(t *output.FactSheet, rows []string) {
	count := 0
	var size int64
	for _, l := range g {
		count += len(l.singles)
		size += l.Size
	}

	last := g[len(g)-1]
	t.Add("Snapshots:", fmt.Sprintf("%d, %s, without the changes between them", count, output.Size(size)))
	t.Add("Coverage:", rows...)
	t.Add("Revisions:", fmt.Sprintf("%d to %d", g[0].From, last.To))
	if i := slices.IndexFunc(g, func(l archiveLineOf) bool { return l.Unread != "" }); i >= 0 {
		t.Add("Check:", output.Wrap("not read: "+g[i].Unread, 68)...)
	}
}

// lastOfEachDay returns the last of the formatted times for each date.
func lastOfEachDay(times []string) (last []string) {
	for i, text := range times {
		date, _, _ := strings.Cut(text, "T")
		if i+1 == len(times) || !strings.HasPrefix(times[i+1], date) {
			last = append(last, text)
		}
	}
	return last
}
