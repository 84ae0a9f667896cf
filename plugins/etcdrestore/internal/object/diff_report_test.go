package object

import (
	"bytes"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// TestNameFormatReportsSkipped checks that -o name reports skipped resources on stderr. Otherwise a script
// would take empty output for "no difference".
func TestNameFormatReportsSkipped(t *testing.T) {
	t.Parallel()
	var out, errOut bytes.Buffer
	o := &DiffOptions{Options: &cli.Options{}, Form: formName, streams: cli.Streams{Out: &out, ErrOut: &errOut}}
	d := newDiffReport(o)
	d.Skipped = []string{"secrets: forbidden\x1b[31m"}
	if err := d.print(o); err != nil || out.String() != "" || errOut.String() != "not compared: secrets: forbidden[31m\n" {
		t.Errorf("%v, %q, %q", err, &out, &errOut)
	}
}

// TestColored checks that only the sign is colored.
func TestColored(t *testing.T) {
	t.Parallel()
	for sign, want := range map[string]string{"+": "\x1b[32m+\x1b[0m pods/a+b", "-": "\x1b[31m-\x1b[0m pods/a+b", "~": "\x1b[35m~\x1b[0m pods/a+b"} {
		if got := colored(sign, sign+" pods/a+b"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
