// Package need skips a test if this machine lacks something that the test needs. No other code skips tests, so that
// the same need always has the same reason, and test/cmd/tally can count the tests for each.
package need

import (
	"os"
	"os/exec"
	"runtime"
	"testing"
)

const (
	// Prefix begins each reason for a skip.
	Prefix = "needs "

	// LongRun is the need of a test that has called [Long].
	LongRun = "a run without -short"
)

// T is the part of *testing.T that this package uses.
type T interface {
	Helper()
	Skipf(format string, args ...any)
}

// That skips the test unless a need is met. what names the need in a few words, without details that differ between
// tests.
func That(t T, met bool, what string) {
	t.Helper()
	if !met {
		t.Skipf("%s%s", Prefix, what)
	}
}

// Linux skips the test on other systems.
func Linux(t T) {
	t.Helper()
	That(t, runtime.GOOS == "linux", "Linux")
}

// Root skips the test unless root runs it on Linux.
func Root(t T) {
	t.Helper()
	Linux(t)
	That(t, os.Geteuid() == 0, "root")
}

// Program skips the test unless all these programs are installed. Each is a name in PATH, or an absolute path.
// .ci/packages must install them.
func Program(t T, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := exec.LookPath(name)
		That(t, err == nil, "the program "+name)
	}
}

// Long skips the test with -short. It does nothing in a program that is not a test.
func Long(t T) {
	t.Helper()
	That(t, !testing.Testing() || !testing.Short(), LongRun)
}
