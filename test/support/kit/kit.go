// Package kit has what the tests of many packages need.
package kit

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
)

// Must ends the test if one of these is an error.
func Must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// Golden compares a text with that in a file, or writes it there with UPDATE_GOLDEN=1.
func Golden(t testing.TB, path, got string) {
	t.Helper()
	if os.Getenv("UPDATE_GOLDEN") != "" {
		Must(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	Must(t, err)
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s, -want +got; UPDATE_GOLDEN=1 rewrites the file\n%s", path, diff)
	}
}

// Patched is a copy of a folder, changed by a patch of git; "" is none.
func Patched(t testing.TB, folder, patch string) string {
	t.Helper()
	dir := t.TempDir()
	Must(t, os.CopyFS(dir, os.DirFS(folder)))
	if patch == "" {
		return dir
	}
	patch, err := filepath.Abs(patch)
	Must(t, err)
	cmd := exec.CommandContext(t.Context(), "git", "apply", "--unidiff-zero", patch)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GIT_CEILING_DIRECTORIES="+filepath.Dir(dir))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// whole matches a line that must not be wrapped, so that it can be pasted: a word, flags or a
// command.
var whole = regexp.MustCompile(`^ *(?:[^ ]+|(?:--|chmod|cp|crictl|etcdctl|kubeadm|kubectl|ls|mkdir|mv|rm|ssh|systemctl|zstd).*)$`)

// Fits checks that a text fits a serial console, and has no control characters.
func Fits(t testing.TB, text string) {
	t.Helper()
	text, _, _ = strings.Cut(text, "\nnext:\n")
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if n := utf8.RuneCountInString(line); n > 80 && !whole.MatchString(line) {
			t.Errorf("%d columns: %s", n, line)
		}
		if strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("a terminal obeys %q", line)
		}
		if strings.HasPrefix(line, "HEALTHY: all is") || strings.HasPrefix(line, "all is well") {
			t.Errorf("somebody else's word stands for the verdict: %s", line)
		}
	}
}
