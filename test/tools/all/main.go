// Command all runs the tests of the whole project. "make test-all" starts it.
//
// It works in parts, which project.go lists. Each part has a time limit. It remembers the result of each top-level test
// for the tree of the commit, TEST_SEED and TEST_TURNS, and the next call only runs the tests that have not passed. A
// skipped test is a failure.
//
//	all [-table] [-jobs N] [-since COMMIT] [-shard I/N] [PART...]
//
// A PART may contain *, as in "e2e-*". The exit code is 0 if all selected parts have passed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// options contains the flags, arguments and variables.
type options struct {
	table bool     // run nothing
	jobs  int      // the largest number of simultaneous parts; 0 is 1
	since string   // the oldest commit whose results count; "" is HEAD
	shard string   // "I/N"; "" selects all parts
	names []string // patterns for the names of parts; none selects all
	seed  string   // TEST_SEED; "" derives it from the tree
	turns string   // TEST_TURNS; "" is 1
}

var errNotPassed = errors.New("not all parts have passed")

func main() {
	var o options
	flag.BoolVar(&o.table, "table", false, "only print the table")
	flag.IntVar(&o.jobs, "jobs", min(runtime.NumCPU()+1, 5), "run up to `N` parts simultaneously, as long as processors are idle")
	flag.StringVar(&o.since, "since", "", "also count the results of this `commit`, and of those between it and HEAD")
	flag.StringVar(&o.shard, "shard", "", "with `I/N`, select every Nth part, beginning with the Ith")
	flag.Parse()
	o.names = flag.Args()
	o.seed = os.Getenv("TEST_SEED")
	o.turns = os.Getenv("TEST_TURNS")
	if err := runProject(o); err != nil {
		fmt.Fprintln(os.Stderr, "test-all:", err)
		os.Exit(1)
	}
}

// runProject runs the tests of this project, whose root must be the working directory.
func runProject(o options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	cache, err := etcdtest.CacheDir()
	if err != nil {
		return err
	}
	parts, err := projectParts(ctx, ".")
	if err != nil {
		return err
	}
	return run(ctx, ".", filepath.Join(cache, "test-all"), parts, o, os.Stdout)
}

// run runs the selected parts of the module in root, and prints the table. It stores results and logs below state.
func run(ctx context.Context, root, state string, parts []part, o options, out io.Writer) error {
	parts, err := o.choose(parts)
	if err != nil {
		return err
	}
	c, err := newCases(ctx, root, o)
	if err != nil {
		return err
	}
	variables := strings.Join(c.variables(), " ")
	fmt.Fprintln(out, "Cases:", variables)
	defer fmt.Fprintln(out, "Cases:", variables)
	c.apply(parts)
	h, err := openHistory(ctx, root, filepath.Join(state, c.dir()), o.since)
	if err != nil {
		return err
	}
	if h.work.changes != "" {
		fmt.Fprintln(out, "The work tree has uncommitted changes, so no results are read or remembered.")
	}
	if !o.table {
		err = runParts(ctx, parts, h, o.jobs, machineHasRoom, out)
	}
	if !printTable(out, parts, h) && err == nil {
		err = errNotPassed
	}
	return err
}

// choose returns the parts that the names and the shard select.
func (o options) choose(parts []part) (chosen []part, err error) {
	matches := func(pattern string, p part) bool {
		is, _ := path.Match(pattern, p.name) // an invalid pattern matches nothing
		return is
	}
	for _, pattern := range o.names {
		if !slices.ContainsFunc(parts, func(p part) bool { return matches(pattern, p) }) {
			return nil, fmt.Errorf("no part matches %q; list the parts with: make test-all ARGS=-table", pattern)
		}
	}
	shard, shards := 1, 1
	if o.shard != "" {
		if _, err := fmt.Sscanf(o.shard+"\n", "%d/%d\n", &shard, &shards); err != nil || shard < 1 || shard > shards {
			return nil, fmt.Errorf("-shard %s is not I/N with I from 1 to N", o.shard)
		}
	}
	for i, p := range parts {
		if i%shards == shard-1 && (len(o.names) == 0 || slices.ContainsFunc(o.names, func(pattern string) bool { return matches(pattern, p) })) {
			chosen = append(chosen, p)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("shard %s contains none of the parts", o.shard)
	}
	return chosen, nil
}
