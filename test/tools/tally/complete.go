package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// completion finds the top-level tests that have passed with all their subtests and cases. CI does not repeat them.
type completion struct {
	tests map[string]map[string]bool // by package and name: nothing was skipped or left out
	lines strings.Builder            // the text for -complete
}

// add handles an event of go test. A package that fails or does not end has no complete tests.
func (c *completion) add(e event) {
	if e.Test == "" {
		if e.Action == "pass" {
			c.addLine(e.Package)
		}
		return
	}
	if c.tests == nil {
		c.tests = map[string]map[string]bool{}
	}
	if c.tests[e.Package] == nil {
		c.tests[e.Package] = map[string]bool{}
	}
	tests := c.tests[e.Package]
	name, _, _ := strings.Cut(e.Test, "/")
	if _, known := tests[name]; !known {
		tests[name] = true
	}
	if e.Action == "skip" || strings.Contains(e.Output, need.Shortened) {
		tests[name] = false
	}
}

// addLine adds a package, followed by "all" or by a pattern for go test -skip.
func (c *completion) addLine(pkg string) {
	tests := c.tests[pkg]
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(tests)), func(name string) bool { return !tests[name] })
	switch len(names) {
	case 0:
	case len(tests):
		fmt.Fprintln(&c.lines, pkg, "all")
	default:
		fmt.Fprintf(&c.lines, "%s ^(%s)$\n", pkg, strings.Join(names, "|"))
	}
}
