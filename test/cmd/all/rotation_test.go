package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestRotatedResults(t *testing.T) {
	m := newModule(t)
	m.rest = cost{turn: 2}
	const rest = "TestFirst TestThird TestThird/inner"
	names := []string{"f*", "r*"}
	out := m.require(t, options{names: names, seed: "6"}, nil, both, "total 1 of 1 passed", ".* other seeds: rest")
	if !regexp.MustCompile(`^Cases: TEST_SEED=6,(?s:.*)\nCases: TEST_SEED=6,.*\n$`).MatchString(out) {
		t.Errorf("the seed is not in the first and the last line:\n%s", out)
	}
	m.require(t, options{names: []string{"first", "rest"}, seed: "6"}, nil, rest, "total 2 of 2 passed")
	for _, o := range []options{{seed: "7"}, {seed: "6", full: "1"}} {
		o.names, o.table = names, true
		m.require(t, o, errNotPassed, "", "first not run", "rest not run", "Not counted.*: first rest")
	}
	for want, o := range map[string]options{
		"TEST_SEED=-1":  {seed: "-1"},
		"TEST_FULL=yes": {full: "yes"},
		"ARGS='rest'":   {seed: "6", names: []string{"r*"}},
	} {
		if _, ran, err := m.run(t.Context(), t, o); err == nil || !strings.Contains(err.Error(), want) || ran != "" {
			t.Errorf("got %v after the tests %q, want an error with %s", err, ran, want)
		}
	}
}

// TestTurnsOfProject checks that the stored times of each turn fit into 3.5 hours, and that the turns together run
// everything.
func TestTurnsOfProject(t *testing.T) {
	t.Parallel()
	parts, err := ownParts()
	kit.Must(t, err)
	whole, divided := map[string]int{}, map[string]int{}
	isDivided := func(p part) bool { return slices.Contains(p.env, "TEST_TURNS=5") }
	for seed := range uint64(turns) {
		r := rotation{seed: seed}
		running, _ := r.apply(parts, nil)
		if measured, derived, _ := r.estimate(running); measured+derived > 2*3.5*60 {
			t.Errorf("the parts of turn %d take %.1f minutes: rotate more in times.go", r.turn(), measured+derived)
		}
		for _, p := range running {
			if isDivided(p) {
				divided[p.name]++
			} else {
				whole[p.name]++
			}
		}
	}
	for name := range times() {
		if whole[name] == 0 && divided[name] != turns {
			t.Errorf("times.go names %s, which is not a part, or has cases that run in no turn", name)
		}
	}
	running, resting := rotation{full: true}.apply(parts, nil)
	if len(resting) > 0 || slices.ContainsFunc(running, isDivided) {
		t.Errorf("TEST_FULL=1 divides a series, or leaves out the parts %q", resting)
	}
}

// TestListsMatch checks that each line of the lists in test/e2e matches a top-level test, and that the tests of CI run
// in every turn.
func TestListsMatch(t *testing.T) {
	t.Parallel()
	parts, err := ownParts()
	kit.Must(t, err)
	for _, list := range []string{"ci.txt", "full.txt"} {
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
			switch i := slices.IndexFunc(parts, func(p part) bool { return slices.ContainsFunc(p.tests, matches) }); {
			case i < 0:
				t.Errorf("%s: %s matches no end-to-end test", list, line)
			case list == "ci.txt" && parts[i].cost.turn != 0:
				t.Errorf("%s: %s is in the part %s, which does not run in every turn", list, line, parts[i].name)
			}
		}
	}
}
