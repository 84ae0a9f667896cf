//go:build integration

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestTally runs the real go test on the packages in testdata.
func TestTally(t *testing.T) {
	dir := kit.Patched(t, "testdata/module", "")
	t.Chdir(dir)
	kit.Must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module m\n\ngo 1.26.0\n"), 0o600))
	for line, want := range map[string]struct {
		code  int
		texts []string
	}{
		"go test -run Pass|Skip ./a ./empty": {0, []string{
			"ok  \tm/a", "[no test files]", "tests: 3\n     2  needs root\n     1  needs Linux", "make needs-lab test-integration",
			"passed, 0 failed, 3 skipped.\n",
		}},
		"-strict go test -run Pass|Skip ./a": {1, []string{"m/a: TestSkip/case was skipped: needs root"}},
		"-strict go test -v -run Pass ./a ./empty": {0, []string{
			"--- PASS: TestPass/one_case", "=== NAME  TestPass\n    a_test.go:12: chatter", "Skipped tests: 0\n",
		}},
		"go test -run Pass|Fail|Panic ./a ./broken": {1, []string{
			"no newline\n--- FAIL: TestFail", "first\n        second\n", "panic: broken", "undefined: missing", "FAIL\tm/a", "passed, 2 failed, 0 skipped.\n",
		}},
		"go test -run Hang -timeout 1s ./a": {1, []string{"test timed out", "FAIL\tm/a", "0 passed, 0 failed, 0 skipped. But the run has FAILED"}},
		"go test -run Missing ./a":          {0, []string{"No test has run"}},
		"-strict go test -run Missing ./a":  {1, []string{"No test has run"}},
		"go test -count=x ./a":              {2, []string{"invalid value"}},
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
