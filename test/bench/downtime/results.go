package main

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/timeline"
)

// results contains the measurements of all rounds.
type results struct {
	names  []string // of the rows, in their order
	rounds map[string][]measurement
	failed []string // the row of each failed round
}

func (r *results) failures(name string) (count int) {
	for _, failed := range r.failed {
		if failed == name {
			count++
		}
	}
	return count
}

func (r *results) add(name string, m measurement) {
	if r.rounds == nil {
		r.rounds = map[string][]measurement{}
	}
	if r.rounds[name] == nil {
		r.names = append(r.names, name)
	}
	r.rounds[name] = append(r.rounds[name], m)
}

// figure selects one time of a measurement.
type figure func(measurement) time.Duration

func whole(m measurement) time.Duration     { return m.whole }
func api(m measurement) time.Duration       { return m.api }
func none(m measurement) time.Duration      { return m.none }
func some(m measurement) time.Duration      { return m.some }
func tail(m measurement) time.Duration      { return m.tail }
func processor(m measurement) time.Duration { return m.processor }
func lastPart(m measurement) time.Duration  { return m.parts[len(m.parts)-1].took }

// stopped returns when the old pods were gone, from the start of the first command.
func stopped(m measurement) time.Duration {
	var before time.Duration
	for _, p := range m.parts {
		if at := timeline.Stopped(p.output); at > 0 {
			return before + at
		}
		before += p.took
	}
	return 0
}

// sorted returns a figure of all rounds of a row, in seconds.
func (r *results) sorted(name string, of figure) (all []float64) {
	for _, m := range r.rounds[name] {
		all = append(all, of(m).Seconds())
	}
	slices.Sort(all)
	return all
}

// seconds returns the median of a figure.
func (r *results) seconds(name string, of figure) float64 {
	all := r.sorted(name, of)
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// printMedians prints a table with all rows.
func (r *results) printMedians() {
	fmt.Print("\n| row | rounds | seconds | ratio to the script | until the old pods are gone | until the API serves | no API server ready | not all ready | processor seconds of the plugin |\n|---|---|---|---|---|---|---|---|---|\n")
	for _, name := range r.names {
		all := r.sorted(name, whole)
		median := r.seconds(name, whole)
		ratio := ""
		if against := path.Dir(name) + "/script"; r.rounds[against] != nil {
			ratio = fmt.Sprintf("%.2f", median/r.seconds(against, whole))
		}
		fmt.Printf("| %s | %d | %.1f (%.1f–%.1f) | %s | %.1f | %.1f | %.1f | %.1f | %.1f |\n",
			name, len(all), median, all[0], all[len(all)-1], ratio, r.seconds(name, stopped), r.seconds(name, api), r.seconds(name, none), r.seconds(name, some),
			r.seconds(name, processor))
	}
}

// goal is a limit for a figure in seconds, or for its ratio to the same figure of another row.
type goal struct {
	text         string
	row, against string // against is "" for a limit in seconds
	of           figure
	limit        float64
}

// goals returns the goals for an idle machine.
func goals(nodes int) []goal {
	if nodes == 1 {
		return []goal{
			{"no API server is ready", "healthy/node", "healthy/script", none, 0.4},
			{"no API server is ready", "large/node", "large/script", none, 0.4},
			{"no API server is ready", "large/node", "healthy/node", none, 1.2},
		}
	}
	return []goal{
		{"status", "status/ssh", "", lastPart, 2},
		{"status", "status/pods", "", lastPart, 2},
		{"status", "status-hangs/ssh", "", lastPart, 6},
		{"status", "status-off/ssh", "", lastPart, 6},
		{"status", "status-hangs/pods", "", lastPart, 6},
		{"status", "status-off/pods", "", lastPart, 6},
		{"status", "status-gone/pods", "", lastPart, 6},
		{"until the pod runs", "quorum/ssh", "", whole, 45},
		{"until the pod runs", "quorum/ssh", "quorum/script", whole, 1.25},
		{"until the pod runs", "data/ssh", "data/script", whole, 1.25},
		{"until the pod runs", "quorum-500/ssh", "quorum-500/script", whole, 1.25},
		{"until the pod runs", "data-500/ssh", "data-500/script", whole, 1.25},
		{"until the member serves", "member/ssh", "member/script-apiserver", whole, 1.5},
		{"until the pod runs", "quorum-500/link", "quorum-500/ssh", whole, 1.2},
		{"status", "status-hangs/pods", "status-hangs/ssh", lastPart, 2},
		{"restore continues after all API servers are ready", "quorum/ssh", "", tail, 5},
		{"restore continues after all API servers are ready", "healthy/ssh", "", tail, 5},
		{"restore continues after all API servers are ready", "healthy/pods", "", tail, 5},
		{"restore continues after all API servers are ready", "data/ssh", "", tail, 5},
		{"restore continues after all API servers are ready", "large/ssh", "", tail, 5},
		{"no API server is ready", "healthy/ssh", "healthy/script", none, 0.3},
		{"no API server is ready", "large/ssh", "large/script", none, 0.3},
		{"no API server is ready", "large/ssh", "healthy/ssh", none, 1.2},
		{"not all API servers are ready", "healthy/ssh", "healthy/script", some, 0.3},
		{"not all API servers are ready", "large/ssh", "large/script", some, 0.25},
	}
}

// print prints the medians, and the goals for which there are measurements. It returns an error if one is missed, if a
// round has failed, or if nothing was measured.
func (r *results) print(nodes int) error {
	if len(r.names) == 0 {
		return errors.New("no row was measured")
	}
	var missed []error
	for _, name := range r.failed {
		missed = append(missed, fmt.Errorf("a round of %s has failed", name))
	}
	r.printMedians()
	fmt.Print("\n| goal | row | against | measured | limit | reached |\n|---|---|---|---|---|---|\n")
	for _, g := range goals(nodes) {
		if r.rounds[g.row] == nil || g.against != "" && r.rounds[g.against] == nil {
			continue
		}
		got := r.seconds(g.row, g.of)
		if g.against != "" {
			got /= r.seconds(g.against, g.of)
		}
		fmt.Printf("| %s | %s | %s | %.2f | %.2f | %t |\n", g.text, g.row, g.against, got, g.limit, got <= g.limit)
		if got > g.limit {
			missed = append(missed, fmt.Errorf("%s misses the goal %q: %.2f instead of %.2f", g.row, g.text, got, g.limit))
		}
	}
	return errors.Join(missed...)
}
