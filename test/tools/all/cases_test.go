package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

func TestResultsBelongToCases(t *testing.T) {
	m := newModule(t)
	names := []string{"first"}
	out := m.require(t, options{names: names, seed: "6"}, nil, both, "total 1 of 1 passed")
	if !regexp.MustCompile(`^Cases: TEST_SEED=6 (?s:.*)\nCases: TEST_SEED=6 .*\n$`).MatchString(out) {
		t.Errorf("the seed is not in the first and the last line:\n%s", out)
	}
	m.require(t, options{names: names, seed: "6"}, nil, "", "total 1 of 1 passed")
	m.require(t, options{names: names, seed: "7", table: true}, errNotPassed, "", "first not run")
	m.require(t, options{names: names, seed: "6", turns: "5", table: true}, errNotPassed, "", "first not run")
	for want, o := range map[string]options{
		"TEST_SEED=-1": {seed: "-1"},
		"TEST_TURNS=0": {turns: "0"},
	} {
		if _, ran, err := m.run(t.Context(), t, o); err == nil || !strings.Contains(err.Error(), want) || ran != "" {
			t.Errorf("got %v after the tests %q, want an error with %s", err, ran, want)
		}
	}
}

// TestListsMatch checks that each line of the lists in test/e2e matches a top-level test.
func TestListsMatch(t *testing.T) {
	t.Parallel()
	need.Long(t)
	parts, err := ownParts()
	kit.Must(t, err)
	for _, list := range []string{"quick.txt", "ci.txt", "full.txt"} {
		text, err := os.ReadFile("../../e2e/" + list)
		kit.Must(t, err)
		for line := range strings.SplitSeq(string(text), "\n") {
			if line == "" || line[0] == '#' {
				continue
			}
			top, _, _ := strings.Cut(line, "/")
			pattern, err := regexp.Compile(top)
			kit.Must(t, err)
			matches := func(t test) bool { return t.tag == "e2e" && t.only == "" && pattern.MatchString(t.name) }
			if !slices.ContainsFunc(parts, func(p part) bool { return slices.ContainsFunc(p.tests, matches) }) {
				t.Errorf("%s: %s matches no end-to-end test", list, line)
			}
		}
	}
}
