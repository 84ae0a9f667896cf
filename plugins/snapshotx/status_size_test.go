package snapshotx_test

import (
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// TestStatusOfLargeFile checks that status finds a wrong SHA-256, or says that it has not checked it.
func TestStatusOfLargeFile(t *testing.T) {
	t.Parallel()
	need.Long(t)
	for size, code := range map[int64]int{1 << 20: 5, 96 << 20: 0} {
		file := fixtureFile(t, fixture.Options{Keys: 1000, Bytes: size})
		data := read(t, file)
		data[len(data)-1]++
		kit.Must(t, os.WriteFile(file, data, 0o600))
		got := run(t, "status", file)
		if got.code != code || strings.Contains(got.err, "not checked: the SHA-256") != (code == 0) {
			t.Errorf("%d bytes: %+v", len(data), got)
		}
		if got := run(t, "status", file, "-w", "json"); got.code != 5 {
			t.Errorf("%d bytes, as JSON: %+v", len(data), got)
		}
	}
}
