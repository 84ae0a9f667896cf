package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// maxFailures is the number of failed rounds after which a row is skipped.
const maxFailures = 2

// round measures the sides of a state in turn, and prints one line.
func (c *cluster) round(number int, sides []row, all *results) {
	began := time.Now()
	var outcomes []string
	defer func() { // also if the cluster cannot be healed
		fmt.Printf("%s %d: %s | round %.0f s\n", sides[0].state.name, number, strings.Join(outcomes, " | "), time.Since(began).Seconds())
	}()
	for _, r := range sides {
		if all.failures(r.name()) >= maxFailures {
			outcomes = append(outcomes, r.side+" skipped")
			continue
		}
		c.logName = fmt.Sprintf("%s-%d-%s", r.state.name, number, r.side)
		var m measurement
		err := c.try(func() { m = c.measure(r) })
		if err == nil {
			all.add(r.name(), m)
			outcomes = append(outcomes, r.side+" "+m.String())
			continue
		}
		c.must(c.t.Context().Err())
		all.failed = append(all.failed, r.name())
		outcomes = append(outcomes, r.side+" FAILED")
		c.reportFailure(err)
		c.heal()
	}
}

// try returns the error with which f has failed, instead of ending the benchmark.
func (c *cluster) try(f func()) error {
	outer := c.t
	defer func() { c.t = outer }()
	return etcdtest.Run(outer.Context(), outer.Logf, func(t etcdtest.T) {
		c.t = t
		f()
	})
}
