//go:build e2e

package e2e

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

func requireEqual[T any](t *testing.T, what string, want, got T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("%s, -want +got\n%s", what, diff)
	}
}

// Exit codes of the plugin.
const (
	done       = 0
	usage      = 2
	rolledBack = 3
	stuck      = 4
	refused    = 6
)

// requireCode checks the exit code of a command.
func requireCode(t *testing.T, want int, r lab.Result) {
	t.Helper()
	if r.Code != want {
		t.Fatalf("ended with %d, want %d\n%s%s", r.Code, want, r.Stdout, r.Stderr)
	}
}

// step runs a part of a test, and ends the test if it fails.
func step(t *testing.T, name string, do func(*testing.T)) {
	t.Helper()
	if !t.Run(name, do) {
		t.FailNow()
	}
}
