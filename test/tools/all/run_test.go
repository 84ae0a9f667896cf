package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// module is a git repository with a copy of testdata/module. Its tests append their names to the file "ran" in
// control. A file there with the name of a test contains what the test does instead of passing.
type module struct {
	root, state, control string
	limit                time.Duration
}

func newModule(t *testing.T) *module {
	t.Helper()
	t.Parallel()
	need.Long(t)
	need.Linux(t)
	need.Program(t, "git")
	m := &module{root: t.TempDir(), state: t.TempDir(), control: t.TempDir(), limit: 10 * time.Minute}
	kit.Must(t, os.CopyFS(m.root, os.DirFS("testdata/module")))
	m.write(t, "go.mod", "module example.com/m\n\ngo 1.26.0\n")
	m.git(t, "init", "--quiet")
	m.commit(t)
	return m
}

func (m *module) write(t *testing.T, name, text string) {
	t.Helper()
	kit.Must(t, os.WriteFile(filepath.Join(m.root, name), []byte(text), 0o600))
}

func (m *module) git(t *testing.T, args ...string) string {
	t.Helper()
	out, err := output(t.Context(), m.root, "git", append([]string{"-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgSign=false"}, args...)...)
	kit.Must(t, err)
	return out
}

func (m *module) commit(t *testing.T) {
	t.Helper()
	m.git(t, "add", ".")
	m.git(t, "commit", "--quiet", "--message", "change")
}

// let sets what a test of the module does.
func (m *module) let(t *testing.T, test, action string) {
	t.Helper()
	kit.Must(t, os.WriteFile(filepath.Join(m.control, test), []byte(action), 0o600))
}

func (m *module) parts(t *testing.T) []part {
	t.Helper()
	parts := []part{
		{name: "first", packages: []string{"./a"}, names: []string{"TestFirst", "TestSecond"}},
		{name: "rest", before: "test ! -e " + m.control + "/before", after: "touch " + m.control + "/after"},
		{name: "empty", packages: []string{"./none/..."}},
		{name: "slow", tag: "slow", each: true, split: map[string][]string{"TestSplit": {"one/x", "one", "renamed"}}},
	}
	for i := range parts {
		parts[i].limit, parts[i].env = m.limit, []string{"CONTROL=" + m.control}
	}
	tests, err := findTests(t.Context(), m.root, "slow")
	kit.Must(t, err)
	parts, err = divide(parts, tests)
	kit.Must(t, err)
	return parts
}

// run runs the parts, and returns the output and the tests that have run.
func (m *module) run(ctx context.Context, t *testing.T, o options) (out, ran string, err error) {
	t.Helper()
	m.let(t, "ran", "")
	var printed strings.Builder
	err = run(ctx, m.root, m.state, m.parts(t), o, &printed)
	names, readErr := os.ReadFile(filepath.Join(m.control, "ran"))
	kit.Must(t, readErr)
	return printed.String(), strings.Join(slices.Sorted(strings.FieldsSeq(string(names))), " "), err
}

// require runs the parts, and checks the error, the tests that have run, and that lines of the output begin with
// these regular expressions. A space in them matches several.
func (m *module) require(t *testing.T, o options, wantErr error, wantRan string, lines ...string) string {
	t.Helper()
	out, ran, err := m.run(t.Context(), t, o)
	if !errors.Is(err, wantErr) || ran != wantRan {
		t.Fatalf("got %v after the tests %q, want %v after %q\n%s", err, ran, wantErr, wantRan, out)
	}
	for _, line := range lines {
		if !regexp.MustCompile(`(?m)^ *` + strings.ReplaceAll(line, " ", " +")).MatchString(out) {
			t.Fatalf("no line begins with %q:\n%s", line, out)
		}
	}
	return out
}

func only(names ...string) options { return options{names: names} }

const both = "TestFirst TestSecond"

func TestRemembered(t *testing.T) {
	m := newModule(t)
	first := m.git(t, "log", "--format=%h")
	m.require(t, options{table: true}, errNotPassed, "", "first not run", "empty FAILED", "it selects no test")
	m.require(t, only("first", "rest"), nil, "TestFirst TestFirst TestSecond TestThird TestThird/inner", `first passed \S+ 2 0 0 `+first, `rest passed \S+ 4 0 0`, "total 2 of 2 passed")
	m.git(t, "commit", "--quiet", "--amend", "--message", "reworded")
	m.require(t, only("first", "rest"), nil, "", `first passed \S+ 2 0 0 `+first)

	m.write(t, "new", "")
	m.require(t, only("first"), nil, both, "The work tree has uncommitted changes", `first passed .*\+changes`)
	m.commit(t)
	m.require(t, options{names: []string{"first"}, table: true}, errNotPassed, "", "first not run")
	m.require(t, options{names: []string{"first"}, since: "HEAD~"}, nil, "", "first passed .* "+first)
	m.require(t, only("f*"), nil, both, "first passed .* "+m.git(t, "log", "-1", "--format=%h"))
}

func TestFailedAndSkipped(t *testing.T) {
	m := newModule(t)
	m.let(t, "TestSecond", "fail")
	out := m.require(t, only("first"), errNotPassed, both, `first FAILED \S+ 1 1 0`, "FAILED: ./a TestSecond", "files: ")
	requireLog(t, out, "TEST_SEED=")
	requireLog(t, out, "it was told to fail")
	m.let(t, "TestSecond", "skip")
	m.require(t, only("first"), errNotPassed, "TestSecond", `first SKIPPED \S+ 1 0 1`)
	m.let(t, "TestSecond", "")
	m.require(t, only("first"), nil, "TestSecond", `first passed \S+ 2 0 0`, "passed only when it was repeated: ./a TestSecond")

	m.let(t, "inner", "skip")
	m.require(t, only("rest"), errNotPassed, "TestFirst TestThird TestThird/inner", "SKIPPED: ./a TestThird")
}

// TestFailedOutsideTests checks failures that go test does not attribute to a test.
func TestFailedOutsideTests(t *testing.T) {
	m := newModule(t)
	m.let(t, "before", "")
	m.require(t, only("rest"), errNotPassed, "", "rest FAILED")
	m.let(t, "TestMain", "fail")
	m.require(t, only("first"), errNotPassed, both, "first FAILED")
	m.let(t, "TestMain", "exit")
	m.require(t, only("first"), errNotPassed, "", "first FAILED")
	m.write(t, "a/broken.go", "package a\n\nvar _ = undeclared\n")
	requireLog(t, m.require(t, only("first"), errNotPassed, "", "first FAILED"), "undefined: undeclared")
}

func TestChangedWhileRunning(t *testing.T) {
	m := newModule(t)
	m.let(t, "TestSecond", "write")
	m.require(t, only("first", "rest"), errChanged, both, "first not run", "rest not run")
	kit.Must(t, os.Remove(filepath.Join(m.root, "a", "written")))
	out, _, _ := m.run(t.Context(), t, options{names: []string{"first"}, table: true})
	if strings.Contains(out, "1 of 1 passed") {
		t.Errorf("the results are remembered:\n%s", out)
	}
}

func TestSubtestsInParts(t *testing.T) {
	m := newModule(t)
	m.require(t, only("slow-*"), errNotPassed, "TestAlone TestSplit/one/x TestSplit/one/y TestSplit/two",
		"slow-Alone passed", "slow-Split-one-x passed", "slow-Split-one passed", "slow-Split passed", "slow-Split-renamed FAILED")
}

// deadline is a context whose deadline passes when the test cancels it.
type deadline struct{ context.Context }

func (d deadline) Value(any) any { return nil } // otherwise, derived contexts would take the error of d.Context

func (d deadline) Err() error {
	if d.Context.Err() != nil {
		return context.DeadlineExceeded
	}
	return nil
}

// hang lets TestSecond start a child in a new session and wait forever. It returns a context that is canceled as soon
// as that has happened, and a function that waits for the end of both processes.
func (m *module) hang(t *testing.T) (ctx context.Context, requireEnded func()) {
	t.Helper()
	m.let(t, "TestSecond", "hang")
	ctx, cancel := context.WithCancel(t.Context())
	var pids []byte
	go func() {
		defer cancel()
		for len(pids) == 0 && ctx.Err() == nil {
			time.Sleep(20 * time.Millisecond)
			logs, _ := filepath.Glob(filepath.Join(m.state, "*", "*", "*.log"))
			for _, path := range logs {
				log, _ := os.ReadFile(path)
				if found := regexp.MustCompile(`hanging: (\d+ \d+)\n`).FindSubmatch(log); found != nil {
					pids = found[1]
				}
			}
		}
	}()
	return ctx, func() {
		t.Helper()
		<-ctx.Done()
		for pid := range strings.FieldsSeq(string(pids)) {
			for begun := time.Now(); ; time.Sleep(20 * time.Millisecond) {
				if stat, err := os.ReadFile("/proc/" + pid + "/stat"); err != nil || strings.Contains(string(stat), ") Z ") {
					break
				}
				if time.Since(begun) > time.Minute {
					t.Fatalf("process %s is still running", pid)
				}
			}
		}
	}
}

func TestInterrupted(t *testing.T) {
	m := newModule(t)
	ctx, requireEnded := m.hang(t)
	if out, ran, err := m.run(ctx, t, only("first", "rest")); !errors.Is(err, context.Canceled) || ran != both {
		t.Fatalf("got %v after the tests %q\n%s", err, ran, out)
	}
	requireEnded()
	m.require(t, options{table: true}, errNotPassed, "", "first interrupted", "rest not run")
	m.let(t, "TestSecond", "")
	m.require(t, only("first"), nil, "TestSecond", "first passed")
}

func TestTimedOut(t *testing.T) {
	m := newModule(t)
	m.limit = time.Nanosecond
	m.require(t, only("first", "rest"), errNotPassed, "", "first TIMED OUT", "rest TIMED OUT")
	if _, err := os.Stat(filepath.Join(m.control, "after")); err != nil {
		t.Errorf("the part was not cleaned up: %v", err)
	}

	// A real limit would depend on the speed of the compiler.
	ctx, requireEnded := m.hang(t)
	tests, err := findTests(ctx, m.root)
	kit.Must(t, err)
	p := part{name: "first", limit: time.Hour, env: []string{"CONTROL=" + m.control}, tests: tests[:2]}
	h, err := openHistory(ctx, m.root, filepath.Join(m.state, "any"), "")
	kit.Must(t, err)
	a, log, err := h.begin(p, p.tests)
	kit.Must(t, err)
	defer log.Close()
	if outcome := runTests(deadline{ctx}, p, p.tests, h, a, log); outcome != timedOut || a.Results["./a TestFirst"].Outcome != passed {
		t.Errorf("got %s with the results %v", outcome, a.Results)
	}
	requireEnded()
	requireLog(t, "log: "+log.Name(), "a.TestSecond(") // in the stack of a goroutine
}

// requireLog checks that the first log that out names contains a text.
func requireLog(t *testing.T, out, want string) {
	t.Helper()
	_, rest, _ := strings.Cut(out, "log: ")
	path, _, _ := strings.Cut(rest, "\n")
	if log, err := os.ReadFile(path); err != nil || !strings.Contains(string(log), want) {
		t.Errorf("the log does not contain %q: %v\n%s", want, err, log)
	}
}

func TestChoose(t *testing.T) {
	t.Parallel()
	parts := []part{{name: "a"}, {name: "b-1"}, {name: "b-2"}}
	for _, tc := range []struct {
		options
		want string // "" is an error
	}{
		{options{}, "a b-1 b-2"},
		{options{shard: "1/2"}, "a b-2"},
		{options{shard: "2/2"}, "b-1"},
		{options{shard: "1/2", names: []string{"b-*"}}, "b-2"},
		{options{shard: "4/4"}, ""},
		{options{shard: "0/2"}, ""},
		{options{shard: "3/2"}, ""},
		{options{shard: "1/2x"}, ""},
		{only("a", "c"), ""},
	} {
		chosen, err := tc.choose(parts)
		var names []string
		for _, p := range chosen {
			names = append(names, p.name)
		}
		if got := strings.Join(names, " "); got != tc.want || (err != nil) != (tc.want == "") {
			t.Errorf("%+v: got %q and %v, want %q", tc.options, got, err, tc.want)
		}
	}
}
