package main

import (
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"testing"
)

var root = filepath.Join("..", "..")

// TestReleased checks that all interfaces of the release are still compatible, and that there are no new exported Go
// names, methods or fields, which later releases would have to keep. The exceptions are intended changes.
func TestReleased(t *testing.T) {
	t.Parallel()
	readSources(t)
	today := importsOfToday(t, "./pkg/...", "./plugins/...")
	used, brokenNames := compile(t, "testdata/gonames", today)
	broken := slices.Concat(brokenPromises(t), brokenNames, newGoNames(t, used, today))
	known := slices.Concat(slices.Collect(maps.Values(exceptions()))...)
	for _, finding := range broken {
		if !slices.Contains(known, finding) {
			t.Error(finding)
		}
	}
	if t.Failed() {
		t.Log("Users rely on released names: keep them, at least as an alias or a wrapper.\n" +
			"Do not export new Go names: move them to an internal package, or begin them with a lowercase letter.\n" +
			"If a change is intended, add the line with the reason to test/released/exceptions_test.go.")
	}
	for _, finding := range known {
		if !slices.Contains(broken, finding) {
			t.Errorf("obsolete exception, remove it from test/released/exceptions_test.go: %s", finding)
		}
	}
}

// readSources reads the directories of all sources, so that go test does not use a cached result after a change. It
// does not notice files that only the compiler has read.
func readSources(t *testing.T) {
	t.Helper()
	for _, folder := range []string{"internal", "pkg", "plugins"} {
		err := filepath.WalkDir(filepath.Join(root, folder), func(_ string, _ fs.DirEntry, err error) error { return err })
		if err != nil {
			t.Fatal(err)
		}
	}
}
