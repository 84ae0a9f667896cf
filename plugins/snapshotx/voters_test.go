package snapshotx_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// TestMembersThatWereLearners checks that members that joined as learners, as with kubeadm, have a vote and
// a name, although etcd stores them without a name and as learners.
func TestMembersThatWereLearners(t *testing.T) {
	t.Parallel()
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V3516})
	c.Start(t)
	c.Join(t)
	c.Join(t)
	if _, err := c.Client(t).Put(t.Context(), "key", "value"); err != nil {
		t.Fatal(err)
	}
	c.Kill(t)
	dirs := []string{c.Members[0].DataDir, c.Members[1].DataDir}
	untouched(t, dirs...) // I1

	alone := run(t, "salvage", dirs[0], "--dry-run")
	if !strings.Contains(alone.out, "1 of the 3 voters m1, m2, m3") {
		t.Errorf("of one: %+v", alone)
	}
	salvaged := filepath.Join(t.TempDir(), "salvaged.db")
	got := run(t, append([]string{"salvage", "-o", salvaged}, dirs...)...)
	succeeded(t, got)
	for _, want := range []string{"Every acknowledged write is included: 2 of the 3 voters m1, m2, m3", "--initial-cluster " + c.InitialCluster()} {
		if !strings.Contains(got.out, want) {
			t.Errorf("lacks %q:\n%s", want, got.out)
		}
	}
	if strings.Contains(got.out, "--learner") {
		t.Errorf("there is no learner:\n%s", got.out)
	}
	// Each member may have had the highest revision (I5).
	if got := run(t, "revision", dirs[0], "--for", salvaged); !strings.Contains(got.out, "revision unknown for: m2, m3") {
		t.Errorf("%+v", got)
	}
}
