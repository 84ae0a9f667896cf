package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// turns is the number of consecutive seeds that run everything. It is odd, so that of alternating cases each seed
// selects both kinds.
const turns = 5

// rotation determines the parts and cases of a run.
type rotation struct {
	seed uint64
	full bool // nothing is left out
}

// newRotation returns the rotation for the variables. The default seed is derived from the oldest tree whose results
// count, so that a continued run has the same one.
func newRotation(ctx context.Context, root string, o options) (r rotation, err error) {
	if r.full = o.full == "1"; !r.full && o.full != "" {
		return r, fmt.Errorf("TEST_FULL=%s is neither 1 nor empty", o.full)
	}
	if o.seed != "" {
		if r.seed, err = strconv.ParseUint(o.seed, 10, 64); err != nil {
			return r, fmt.Errorf("TEST_SEED=%s is not a number from 0 to 2^64-1", o.seed)
		}
		return r, nil
	}
	tree, err := output(ctx, root, "git", "rev-parse", "--verify", cmp.Or(o.since, "HEAD")+"^{tree}")
	if err != nil {
		return r, err
	}
	r.seed, err = strconv.ParseUint(tree[:6], 16, 64)
	return r, err
}

// turn returns a number from 1 to turns.
func (r rotation) turn() int { return cmp.Or(int(r.seed%turns), turns) }

// String returns the variables that repeat the run.
func (r rotation) String() string {
	if r.full {
		return fmt.Sprintf("TEST_SEED=%d TEST_FULL=1", r.seed)
	}
	return fmt.Sprintf("TEST_SEED=%d, turn %d of %d; TEST_FULL=1 runs all turns", r.seed, r.turn(), turns)
}

// dir returns the name of the directory for the results, which count for no other rotation.
func (r rotation) dir() string {
	if r.full {
		return fmt.Sprint("full-", r.seed)
	}
	return fmt.Sprint("seed-", r.seed)
}

// divides reports whether a part runs only some of its cases.
func (r rotation) divides(p part) bool { return !r.full && p.cost.share > 0 }

// apply returns the parts that run, with their variables, and the names of the others. A part also runs out of its turn
// if named contains its exact name.
func (r rotation) apply(parts []part, named []string) (running []part, resting []string) {
	for _, p := range parts {
		if !r.full && p.cost.turn != 0 && p.cost.turn != r.turn() && !slices.Contains(named, p.name) {
			resting = append(resting, p.name)
			continue
		}
		p.env = append(slices.Clone(p.env), fmt.Sprint("TEST_SEED=", r.seed))
		if r.divides(p) {
			p.env = append(p.env, fmt.Sprint("TEST_TURNS=", turns))
		}
		running = append(running, p)
	}
	return running, resting
}

// estimate returns the sums of the stored times in minutes, and the parts that have none.
func (r rotation) estimate(parts []part) (measured, derived float64, unknown []string) {
	for _, p := range parts {
		switch c := p.cost; {
		case c.minutes == 0:
			unknown = append(unknown, p.name)
		case r.divides(p):
			derived += c.fixed + (c.minutes-c.fixed)*c.share
		case c.regrouped:
			derived += c.minutes
		default:
			measured += c.minutes
		}
	}
	return measured, derived, unknown
}

// printEstimate prints how long the parts take, according to their stored times.
func (r rotation) printEstimate(out io.Writer, parts []part) {
	measured, derived, unknown := r.estimate(parts)
	fmt.Fprintf(out, `
Estimate for two cores without builds, from test/cmd/all/times.go:
%5.0f minutes measured on earlier commits
%5.0f minutes derived from such times, by the share of cases or tests
%5.0f minutes in all, or %.1f hours with two parts at a time
`, measured, derived, measured+derived, (measured+derived)/2/60)
	if len(unknown) > 0 {
		fmt.Fprintln(out, "Not counted, because no time is stored:", strings.Join(unknown, " "))
	}
}
