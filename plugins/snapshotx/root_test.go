package snapshotx_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
)

// fullOutput is a standard output on a full disk.
type fullOutput struct{}

func (fullOutput) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

// TestReportIsLost checks the error if a restore has succeeded but its report could not be written.
func TestReportIsLost(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "m")
	var errOut bytes.Buffer
	code := snapshotx.Run(t.Context(), snapshotx.Streams{In: strings.NewReader(""), Out: fullOutput{}, ErrOut: &errOut},
		[]string{"restore", kubernetesSnapshot(t), "--data-dir", dir})
	if code != 4 || !strings.Contains(errOut.String(), "restored ") || !strings.Contains(errOut.String(), "hint: ") {
		t.Errorf("exit code %d: %s", code, errOut.String())
	}
	f, err := snapshot.OpenContext(t.Context(), datadir.DBPath(dir))
	if err != nil {
		t.Fatalf("the message says that data was restored, but: %v", err)
	}
	f.Close()
}

// TestHabits checks that command lines of etcdctl and etcdutl work unchanged.
func TestHabits(t *testing.T) {
	t.Parallel()
	file := synthetic(t)
	want := run(t, "status", file)
	succeeded(t, want)
	for _, args := range [][]string{
		{"snapshot", "status", file},
		{"snapshot", "status", file, "--timeout", "5s"},
		{"status", "--timeout=0", file},
	} {
		if got := run(t, args...); got.code != 0 || got.out != want.out {
			t.Errorf("%v: %+v, want %+v", args, got, want)
		}
	}
}
