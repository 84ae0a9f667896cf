package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// part is a set of tests that run together, with one time limit.
type part struct {
	name string

	// A part selects the tests that match all of these fields.
	tag      string   // build tag; "" selects the tests that need none
	packages []string // "./dir" or "./dir/..."; none selects all
	names    []string // of top-level tests; none selects all

	each bool // each selected test becomes a part of its own
	// split divides tests of such a part further. Each entry is the beginning of the name of subtests, with a slash
	// between levels, and becomes a part without the subtests of earlier entries. Another part has the remaining subtests.
	split map[string][]string

	labs   bool // its tests start labs
	race   bool
	flags  []string // of go test
	env    []string // additional variables
	path   string   // a directory below the root to put in front of PATH; "" is none
	limit  time.Duration
	before string // a script that builds what the tests need, with its own time limit; "" is none
	after  string // a script that cleans up, also after a timeout or an interruption; "" is none

	tests []test // set by divide
}

// test is a top-level test, or some of its subtests.
type test struct {
	dir, importPath string // of the package; dir begins with "./"
	name            string
	tag             string   // the build tag that it needs; "" is none
	siblings        int      // the number of tests that its package has with that tag, including itself
	only            string   // an entry of part.split; "" selects all subtests
	except          []string // the earlier entries of part.split
}

// id returns the name under which the result of a test is remembered.
func (p part) id(t test) string {
	id := t.dir + " " + t.name
	if t.only != "" {
		id += "/" + t.only
	}
	if len(t.except) > 0 {
		id += " without " + strings.Join(t.except, ", ")
	}
	if p.race {
		id += " with -race"
	}
	return id
}

func (p part) selects(t test) bool {
	contains := func(pattern string) bool {
		parent, below := strings.CutSuffix(pattern, "...")
		return t.dir == pattern || below && strings.HasPrefix(t.dir+"/", parent)
	}
	return t.tag == p.tag && (len(p.packages) == 0 || slices.ContainsFunc(p.packages, contains)) &&
		(len(p.names) == 0 || slices.Contains(p.names, t.name))
}

// divide puts each test into the first part that selects it.
func divide(parts []part, tests []test) (divided []part, err error) {
	parts = slices.Clone(parts)
	for _, t := range tests {
		i := slices.IndexFunc(parts, func(p part) bool { return p.selects(t) })
		if i < 0 {
			return nil, fmt.Errorf("no part selects %s in %s", t.name, t.dir)
		}
		parts[i].tests = append(parts[i].tests, t)
	}
	for _, p := range parts {
		if !p.each {
			divided = append(divided, p)
			continue
		}
		for _, t := range p.tests {
			entries := p.split[t.name]
			for i, only := range append(slices.Clone(entries), "") {
				own := p
				t.only, t.except = only, entries[:i]
				own.name, own.tests = p.name+"-"+strings.TrimPrefix(t.name, "Test"), []test{t}
				if only != "" {
					own.name += "-" + strings.ReplaceAll(only, "/", "-")
				}
				divided = append(divided, own)
			}
		}
	}
	return divided, nil
}
