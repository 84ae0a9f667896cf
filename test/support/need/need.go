// Package need skips a test if this machine lacks something that the test needs. No other code skips tests, so that
// the same need always has the same reason, and test/tools/tally can count the tests for each.
package need

import (
	"flag"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"
)

const (
	// Prefix begins each reason for a skip.
	Prefix = "needs "

	// LongRun is the need of a test that has called [Long].
	LongRun = "a long run (make test-long)"

	// Shortened is in the log of a test for which [FewerCases] has returned true.
	Shortened = "a short run has fewer cases"

	// defaultTimeout is the time that go test gives a package without the flag -timeout.
	defaultTimeout = 10 * time.Minute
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

// Long skips the test in a short run. It does nothing in a program that is not a test.
func Long(t T) {
	t.Helper()
	That(t, !shortRun(), LongRun)
}

// FewerCases reports whether this is a short run, in which the caller leaves out cases. It logs that, so that CI
// repeats the test in its long run.
func FewerCases(t testing.TB) bool {
	t.Helper()
	if !shortRun() {
		return false
	}
	t.Log(Shortened)
	return true
}

// shortRun reports whether go test has the flag -short, or none of -run, -bench, -fuzz, -timeout and TEST_FULL. On a
// busy machine, the long tests of a package do not fit into the default timeout.
func shortRun() bool {
	if !testing.Testing() {
		return false
	}
	if testing.Short() {
		return true
	}
	value := func(name string) string { return flag.Lookup("test." + name).Value.String() }
	selection := value("run") + value("bench") + value("fuzz") + os.Getenv("TEST_FULL")
	return selection == "" && value("timeout") == defaultTimeout.String()
}
