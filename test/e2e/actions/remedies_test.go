package actions

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// procedures names the tests of the remedies that are the procedure of another command, as "DIRECTORY TEST". Such a remedy
// has no row, because it is interrupted at the lines of its journal, or at each system call.
var procedures = map[remedy.Kind][]string{
	remedy.Restore:  {"test/e2e TestRestore", "test/e2e TestKilled", "test/e2e TestPowerLoss"},
	remedy.Resume:   {"test/e2e TestKilled", "test/e2e TestPowerLoss"},
	remedy.Rollback: {"test/e2e TestKilled"},
	remedy.Rejoin:   {"test/e2e TestRejoin"},
	remedy.FixPaths: {"test/e2e TestBarrier", "pkg/link/nodeserver TestFixPathsInterrupted"},
}

// Package nodefix checks the rows for the actions of the remedy Act.
func TestEachRemedyIsTested(t *testing.T) {
	t.Parallel()
	kinds := regexp.MustCompile(`\w+ +Kind = "(.+?)"`).FindAllStringSubmatch(source(t, "pkg/cluster/remedy"), -1)
	if len(kinds) < len(procedures) {
		t.Fatalf("package remedy only declares %q", kinds)
	}

	for _, match := range kinds {
		kind := remedy.Kind(match[1])
		hasRow := slices.ContainsFunc(Table(), func(r Row) bool { return r.ByRecover && r.Do.Traits().Name == string(kind) })
		if kind.Acts() && kind != remedy.Act && !hasRow && procedures[kind] == nil {
			t.Errorf("the remedy %q has neither a row nor an entry in procedures", kind)
		}
		for _, test := range procedures[kind] {
			dir, name, _ := strings.Cut(test, " ")
			if !strings.Contains(source(t, dir), "\nfunc "+name+"(") {
				t.Errorf("the remedy %q: %s has no %s", kind, dir, name)
			}
		}
	}
}

// source returns the Go files in a directory of the repository.
func source(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(kit.Root(t), dir, "*.go"))
	kit.Must(t, err)
	var all strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		kit.Must(t, err)
		all.Write(text)
	}
	return all.String()
}
