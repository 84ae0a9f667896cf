package main

import (
	"io/fs"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

var root = filepath.Join("..", "..")

// TestReleased checks that the commands, flags, exit codes and JSON fields of the release are still compatible.
func TestReleased(t *testing.T) {
	t.Parallel()
	broken := brokenPromises(t)
	known := slices.Concat(slices.Collect(maps.Values(exceptions()))...)
	for _, finding := range broken {
		if !slices.Contains(known, finding) {
			t.Error(finding)
		}
	}
	if t.Failed() {
		t.Log("If users gain from the change, add the line with the reason to test/compat/exceptions_test.go, and an upgrade step to the changelog.\n" +
			"If only the Go name of an error has changed, rename it in testdata/promises.txt.")
	}
	for _, finding := range known {
		if !slices.Contains(broken, finding) {
			t.Errorf("obsolete exception, remove it from test/compat/exceptions_test.go: %s", finding)
		}
	}
}

// TestExamples compiles the examples of the release, and the other names in its pkg/README.md. They are the whole
// promise to Go programs.
func TestExamples(t *testing.T) {
	t.Parallel()
	readSources(t)
	if out, err := exec.CommandContext(t.Context(), "go", "build", "./testdata/examples/...").CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out) // a pattern without packages is only a warning
	}
}

// readSources reads the directories of the library, so that go test does not use a cached result after a change. It
// does not notice files that only the compiler has read.
func readSources(t *testing.T) {
	t.Helper()
	kit.Must(t, filepath.WalkDir(filepath.Join(root, "pkg"), func(_ string, _ fs.DirEntry, err error) error { return err }))
}
