package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// row is the result of a part.
type row struct {
	result
	took    time.Duration // of the attempts that have the newest results
	commits []string
	notes   []string // the tests that have not passed, or only when they were repeated, and their logs
}

// summarize returns the result of a part, which is the worst result of its tests.
func summarize(p part, h *history) (r row) {
	if len(p.tests) == 0 {
		return row{result: result{Outcome: failed}, notes: []string{"it selects no test"}}
	}
	order := []string{passed, notRun, interrupted, skipped, timedOut, failed}
	var counted []*attempt
	for _, t := range p.tests {
		last, a := h.last(p.id(t))
		if slices.Index(order, last.Outcome) > slices.Index(order, r.Outcome) {
			r.Outcome = last.Outcome
		}
		r.Passed, r.Failed, r.Skipped = r.Passed+last.Passed, r.Failed+last.Failed, r.Skipped+last.Skipped
		if a != nil && !slices.Contains(counted, a) {
			counted = append(counted, a)
		}
	}
	for _, a := range h.attempts {
		if slices.Contains(counted, a) {
			r.took += a.Took
			if !slices.Contains(r.commits, a.Commit) {
				r.commits = append(r.commits, a.Commit)
			}
		}
		r.notes = append(r.notes, notes(p, h, a)...)
	}
	return r
}

// maxNotes is the number of tests that the table names for one attempt.
const maxNotes = 10

// notes returns the tests of a part that have not passed in an attempt, followed by the path of its log. It leaves out
// results that a later attempt has replaced, except for tests that have both failed and passed with the same commit.
func notes(p part, h *history, a *attempt) (lines []string) {
	for _, t := range p.tests {
		r, ran := a.Results[p.id(t)]
		last, newest := h.last(p.id(t))
		switch {
		case !ran || r.Outcome == passed:
		case newest == a:
			lines = append(lines, r.Outcome+": "+p.id(t))
		case r.Failed > 0 && last.Outcome == passed && newest.Commit == a.Commit:
			lines = append(lines, "passed only when it was repeated: "+p.id(t))
		}
	}
	if len(lines) > maxNotes {
		slices.Sort(lines) // failures come first
		lines = append(lines[:maxNotes], fmt.Sprintf("and %d more", len(lines)-maxNotes))
	}
	if len(lines) > 0 {
		lines = append(lines, "log: "+a.path+".log")
		if _, err := os.Stat(a.failures()); err == nil {
			lines = append(lines, "files: "+a.failures())
		}
	}
	return lines
}

// printTable prints the results of the parts, and reports whether all have passed.
func printTable(out io.Writer, parts []part, h *history) bool {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nPART\tRESULT\tTIME\tPASSED\tFAILED\tSKIPPED\tCOMMIT")
	var total row
	var details strings.Builder
	good := 0
	for _, p := range parts {
		r := summarize(p, h)
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\t%s\n", p.name, r.Outcome, r.took.Round(time.Second), r.Passed, r.Failed, r.Skipped, cmp.Or(strings.Join(r.commits, ","), "-"))
		total.took += r.took
		total.Passed, total.Failed, total.Skipped = total.Passed+r.Passed, total.Failed+r.Failed, total.Skipped+r.Skipped
		if r.Outcome == passed {
			good++
		}
		if len(r.notes) > 0 {
			fmt.Fprintf(&details, "\n%s\n  %s\n", p.name, strings.Join(r.notes, "\n  "))
		}
	}
	fmt.Fprintf(w, "total\t%d of %d passed\t%s\t%d\t%d\t%d\n", good, len(parts), total.took.Round(time.Second), total.Passed, total.Failed, total.Skipped)
	_ = w.Flush() // out is a terminal, so an error could not be reported
	fmt.Fprint(out, details.String())
	return good == len(parts)
}
