package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// brokenPromises returns the promises of the release that the current version breaks.
func brokenPromises(t *testing.T) []string {
	t.Helper()
	today, err := newPromises(root, true)
	if err != nil {
		t.Fatal(err)
	}
	released, err := os.ReadFile("testdata/promises.txt")
	if err != nil {
		t.Fatal(err)
	}
	return today.broken(string(released))
}

func (p promises) broken(released string) (broken []string) {
	for line := range strings.Lines(released) {
		name, was, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		is, found := p[name]
		if !found {
			is, found = p[strings.TrimSuffix(name, "?")] // now it is never missing
		}
		if _, sometimes := p[name+"?"]; !found && sometimes {
			broken = append(broken, name+": may be missing now, or null")
		} else if !found {
			broken = append(broken, name+": gone")
		} else if is != was {
			broken = append(broken, fmt.Sprintf("%s: was %q, is %q", name, was, is))
		}
	}
	return broken
}

func TestBrokenPromises(t *testing.T) {
	t.Parallel()
	today := promises{"x --more": "bool false", "x --same": "int 1", "x --other": "int 2", "JSON X.always": "string", "JSON X.sometimes?": "string"}
	got := today.broken("x --same: int 1\nx --other: int 1\nx -g: --gone\nJSON X.always?: string\nJSON X.sometimes: string\n")
	want := []string{`x --other: was "int 1", is "int 2"`, "x -g: gone", "JSON X.sometimes: may be missing now, or null"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
