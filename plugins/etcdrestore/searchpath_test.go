package etcdrestore

import (
	"io"
	"os"
	"strings"
	"testing"
)

// On a node, the directories of installers come after those of the administrator.
func TestSearchPath(t *testing.T) {
	const redHat = "/sbin:/bin:/usr/sbin:/usr/bin"
	const extended = redHat + ":/usr/local/sbin:/usr/local/bin:/opt/bin:/snap/bin"
	for args, want := range map[string]string{"agent": extended, "node --help": extended, "version": redHat} {
		t.Setenv("PATH", redHat)
		Run(t.Context(), Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard}, strings.Fields(args))
		if got := os.Getenv("PATH"); got != want {
			t.Errorf("%s: PATH is %s", args, got)
		}
	}
}
