package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// TestTally runs the real go test on the packages in testdata.
func TestTally(t *testing.T) {
	need.Long(t)
	dir := kit.Patched(t, "testdata/module", "")
	t.Chdir(dir)
	for name, text := range map[string]string{
		"go.mod":  "module m\n\ngo 1.26.0\n",
		"good":    "# a comment\n\n^TestPass$\n^Test(Pass|X/Y)$/^one case$\n",
		"stale":   "^TestPass$/^renamed$\n^TestSkip$/case\nPass|Removed\n",
		"invalid": "(\n",
		"nothing": "# a comment\n",
	} {
		kit.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for line, want := range map[string]struct {
		code  int
		texts []string
	}{
		"go test -run Pass|Skip ./a ./empty": {0, []string{
			"ok  \tm/a", "[no test files]", "tests: 3\n     2  needs root\n     1  needs a long run", "make test-long\n", "needs-lab",
			"passed, 0 failed, 3 skipped.\n",
		}},
		"-strict go test -run Pass|Skip ./a":       {1, []string{"m/a: TestSkip/case was skipped: needs root"}},
		"-expect stale go test -run Pass|Skip ./a": {1, []string{"stale:1: ", "stale:2: ", "matches Removed"}},
		"-strict -expect good go test -v -run Pass ./a ./empty": {0, []string{
			"--- PASS: TestPass/one_case", "=== NAME  TestPass\n    a_test.go:12: chatter", "Skipped tests: 0\n",
		}},
		"go test -run Pass|Fail|Panic ./a ./broken": {1, []string{
			"no newline\n--- FAIL: TestFail", "first\n        second\n", "panic: broken", "undefined: missing", "FAIL\tm/a", "passed, 2 failed, 0 skipped.\n",
		}},
		"go test -run Hang -timeout 1s ./a": {1, []string{"test timed out", "FAIL\tm/a", "0 passed, 0 failed, 0 skipped. But the run has FAILED"}},
		"go test -count=x ./a":              {2, []string{"invalid value"}},
		"-expect invalid go test ./a":       {2, []string{"invalid:1: "}},
		"-expect nothing go test ./a":       {2, []string{"no pattern"}},
		"-expect missing go test ./a":       {2, []string{"no such file"}},
		"go vet":                            {2, []string{"usage: "}},
	} {
		var out, errOut strings.Builder
		code := run(strings.Fields(strings.Replace(line, "go test", "go test -vet=off", 1)), &out, &errOut)
		got := out.String() + errOut.String()
		verbose := strings.Contains(got, "chatter") || strings.Contains(got, "=== RUN")
		if code != want.code || verbose != strings.Contains(line, " -v ") {
			t.Errorf("%s: exit code %d, verbose %t: %q", line, code, verbose, got)
		}
		for _, text := range want.texts {
			if !strings.Contains(got, text) {
				t.Errorf("%s: %q is missing in %q", line, text, got)
			}
		}
	}
}

func TestCompletion(t *testing.T) {
	t.Parallel()
	var c completion
	for _, e := range []event{
		{"pass", "whole", "TestA", ""},
		{"pass", "mixed", "TestA", ""},
		{"pass", "mixed", "TestB", ""},
		{"skip", "mixed", "TestSkipped", ""},
		{"skip", "mixed", "TestParent/a/b", ""},
		{"pass", "mixed", "TestParent", ""},
		{"output", "mixed", "TestSample/a", "    a_test.go:1: " + need.Shortened + "\n"},
		{"pass", "mixed", "TestSample", ""},
		{"pass", "failed", "TestA", ""},
		{"pass", "killed", "TestA", ""},
		{"skip", "skipped", "TestA", ""},
		{"pass", "whole", "", ""},
		{"pass", "mixed", "", ""},
		{"fail", "failed", "", ""},
		{"pass", "skipped", "", ""},
		{"pass", "empty", "", ""},
	} {
		c.add(e)
	}
	if got, want := c.lines.String(), "whole all\nmixed ^(TestA|TestB)$\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestInterrupted checks that the output of simultaneous packages is neither mixed nor lost if go test is killed.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	const events = `{"Action":"output","Package":"a","Test":"TestA","Output":"=== RUN   TestA\n"}
{"Action":"output","Package":"b","Output":"ok b\n"}
{"Action":"pass","Package":"b"}
{"Action":"output","Package":"a","Test":"TestA","Output":"    a.go:1: waiting\n"}
`
	for verbose, head := range map[bool]string{true: "=== RUN   ", false: "--- UNFINISHED: "} {
		var out strings.Builder
		kit.Must(t, (&report{out: &out, verbose: verbose}).read(strings.NewReader(events)))
		if want := head + "TestA\n    a.go:1: waiting\nok b\n"; out.String() != want {
			t.Errorf("got %q, want %q", &out, want)
		}
	}
}
