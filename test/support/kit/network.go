package kit

import (
	"os"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/need"
)

const (
	// ownNetwork is set in the environment of a process in a network of its own.
	ownNetwork = "KIT_OWN_NETWORK"
	// runTests is the value of ownNetwork for the process that runs the tests.
	runTests = "tests"
)

// NeedOwnNetwork skips the test unless [OwnNetwork] has isolated it. Call it before anything listens or connects.
func NeedOwnNetwork(t testing.TB) {
	t.Helper()
	need.Linux(t)
	need.That(t, os.Getenv(ownNetwork) == runTests, "a network namespace (root, or user namespaces)")
}
