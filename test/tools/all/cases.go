package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
)

// cases contains the values that determine the cases of a run.
type cases struct {
	seed  uint64
	turns int // a long series runs one in this many cases
}

// newCases returns the cases for the variables. The default seed is derived from the oldest tree whose results count,
// so that each change gets a new one, and a continued run has the same.
func newCases(ctx context.Context, root string, o options) (c cases, err error) {
	if c.turns, err = strconv.Atoi(cmp.Or(o.turns, "1")); err != nil || c.turns < 1 {
		return c, fmt.Errorf("TEST_TURNS=%s is not a positive number", o.turns)
	}
	if o.seed != "" {
		if c.seed, err = strconv.ParseUint(o.seed, 10, 64); err != nil {
			return c, fmt.Errorf("TEST_SEED=%s is not a number from 0 to 2^64-1", o.seed)
		}
		return c, nil
	}
	tree, err := output(ctx, root, "git", "rev-parse", "--verify", cmp.Or(o.since, "HEAD")+"^{tree}")
	if err != nil {
		return c, err
	}
	c.seed, err = strconv.ParseUint(tree[:6], 16, 64)
	return c, err
}

// variables returns the variables that repeat the run.
func (c cases) variables() []string {
	return []string{fmt.Sprint("TEST_SEED=", c.seed), fmt.Sprint("TEST_TURNS=", c.turns)}
}

// dir returns the name of the directory for the results, which count for no other cases.
func (c cases) dir() string { return fmt.Sprintf("seed-%d-turns-%d", c.seed, c.turns) }

// apply adds the variables to the parts.
func (c cases) apply(parts []part) {
	for i := range parts {
		parts[i].env = slices.Concat(parts[i].env, c.variables())
	}
}
