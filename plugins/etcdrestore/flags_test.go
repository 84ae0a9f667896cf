package etcdrestore_test

import (
	"strings"
	"testing"
)

// TestOldFlags checks that the released name of a flag sets the same value as its new name, and is not in the help.
func TestOldFlags(t *testing.T) {
	t.Parallel()
	for line, name := range map[string]string{
		"run f --timeout=-1s":      "--watch-timeout",
		"node run f --timeout=-1s": "--serve-timeout",
		"status --timeout=-1s":     "--node-timeout",
		"node save f --from=x":     "--source",
	} {
		args := strings.Fields(line)
		if got := run(t, args...); got.code != 2 || !strings.Contains(got.err, name+" must be") {
			t.Errorf("%s: %+v, want an error about %s", line, got, name)
		}
		old, _, _ := strings.Cut(args[len(args)-1], "=")
		if help := run(t, append(args, "--help")...).out; strings.Contains(help, old+" ") || !strings.Contains(help, name+" ") {
			t.Errorf("the help has %s, or lacks %s:\n%s", old, name, help)
		}
	}
}
