package cri_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The lines have the format of containerd's logs. Their texts are from etcd 3.7 and Kubernetes 1.37.
func TestLastWords(t *testing.T) {
	t.Parallel()
	const at = "2026-12-20T23:58:01.108368852Z stderr F "
	stack := at + strings.Repeat("x", 100) + "\n"
	for name, tc := range map[string]struct{ log, want string }{
		"etcd": {
			at + `{"level":"warn","msg":"first"}` + "\n" +
				at + `{"level":"fatal","caller":"etcdmain/etcd.go:157","msg":"discovery failed","error":"42a4 found data inconsistency with peers","stacktrace":"go.etcd.io/etcd"}` + "\n",
			"discovery failed: 42a4 found data inconsistency with peers",
		},
		"an unknown flag": {at + "flag provided but not defined: -quota\n" + at + "Usage:\n" + at + "\n", "flag provided but not defined: -quota"},
		"an API server": {
			at + `E1220 23:58:02.247837       1 run.go:72] "command failed" err="open server.crt: permission denied"` + "\n" + at + "I1220 23:58:02.250000       1 x.go:1] bye\n",
			`"command failed" err="open server.crt: permission denied"`,
		},
		"a panic":                         {at + "panic: freepages: failed to get all reachable pages\n" + at + "goroutine 1 [running]:\n", "panic: freepages: failed to get all reachable pages"},
		"no error":                        {at + `{"level":"info","msg":"closed etcd server"}` + "\n", ""},
		"a long log":                      {at + "panic: old\n" + strings.Repeat(stack, 2000) + at + "panic: new\n", "panic: new"},
		"an error before the last 64 KiB": {at + "panic: old\n" + strings.Repeat(stack, 2000), ""},
		"Docker's log format":             {`{"log":"panic: here\n","stream":"stderr","time":"2026-12-20T23:58:01Z"}` + "\n", "panic: here"},
		"Docker's log with a letter F":    {`{"log":"panic: a F b\n","stream":"stderr"}` + "\n", "panic: a F b"},
		"a line that Docker has split":    {`{"log":"panic: he","stream":"stderr"}` + "\n" + `{"log":"re\n","stream":"stderr"}` + "\n", "panic: here"},
		"a line that CRI-O has split": {
			`2026-12-20T23:58:01.1+01:00 stderr P {"level":"fatal","ms` + "\n" + "2026-12-20T23:58:01.1+01:00 stdout F other\n" + at + `g":"no","error":"space"}` + "\n",
			"no: space",
		},
		"a line without its end": {"2026-12-20T23:58:01.1+01:00 stderr P panic: cut\n", "panic: cut"},
		"an empty log file":      {"", ""},
		"a long line":            {at + "panic: " + strings.Repeat("é", 1000) + "\n", "panic: " + strings.Repeat("é", 293) + "…"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := cri.Container{State: cri.Exited, Log: filepath.Join(t.TempDir(), "0.log")}
			kit.Must(t, os.WriteFile(c.Log, []byte(tc.log), 0o600))
			if got := c.LastWords(); got != tc.want {
				t.Errorf("got %q", got)
			}
			if c.State = cri.Running; c.LastWords() != "" {
				t.Error("it returns an error of a running container")
			}
		})
	}
}
