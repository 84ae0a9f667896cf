package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/age/internal/virtual"
)

// sample is the cost of a command, or of a phase of an archiver.
type sample struct {
	virtual.Counts
	phase     string // "" for a command
	took, cpu time.Duration
	memory    int64  // highest resident memory so far, in bytes
	repeated  int    // the sample is the sum of this many repetitions; 0 means 1
	objects   int    // that the command has handled; only for bulkRows
	problem   string // why it has not ended as expected; "" if it has
}

// title returns the first cell of a row, with the problems of its samples.
func title(name string, samples ...sample) string {
	if samples[0].phase != "" {
		name += ", " + samples[0].phase
	}
	for _, s := range samples {
		if s.problem != "" {
			name += " (**" + s.problem + "**)"
		}
	}
	return name
}

func printAges(name string, young, old sample) {
	cell := func(digits int, value func(sample) float64) string {
		from, to := value(young)/float64(cmp.Or(young.repeated, 1)), value(old)/float64(cmp.Or(old.repeated, 1))
		if from == 0 {
			return ""
		}
		return fmt.Sprintf("%.*f → %.*f (%.2f)", digits, from, digits, to, to/from)
	}
	fine := 0 // additional digits
	if young.repeated > 0 {
		fine = 2
	}
	fmt.Printf("| %s | %s | %s | %s | %s | %d → %d |\n", title(name, young, old),
		cell(1, func(s sample) float64 { return s.took.Seconds() }),
		cell(2+fine/2, func(s sample) float64 { return s.cpu.Seconds() }),
		cell(fine, func(s sample) float64 { return float64(s.Requests) }),
		cell(1+2*fine, func(s sample) float64 { return float64(s.Bytes) / 1e6 }),
		young.memory>>20, old.memory>>20)
}

func printBulk(name string, days int, s sample) {
	fmt.Printf("| %s | %d | %d | %.1f | %.0f | %d | %d | %d |\n",
		title(name, s), days, s.objects, s.took.Seconds(), float64(s.objects)/s.took.Seconds(), s.Requests, s.AtOnce, s.memory>>20)
}
