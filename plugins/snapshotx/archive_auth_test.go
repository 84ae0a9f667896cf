package snapshotx_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
)

// TestLostAuthenticationIsRefused has an archive whose cluster enabled authentication after its only snapshot.
//
// Not parallel: it changes the environment.
func TestLostAuthenticationIsRefused(t *testing.T) {
	t.Setenv("ETCDCTL_ARCHIVE_KEY", "")
	c := archivetest.New(t, archive.Key{}, time.Now().Add(-time.Hour))
	c.Put("key", nil)
	c.Base()
	var revisions []int64
	for _, enabled := range []bool{false, false, false, true, true} {
		revisions = append(revisions, c.Put("key", nil))
		c.Now = c.Now.Add(time.Minute)
		c.CutWithUsers(archive.Users{Revision: 3, Enabled: enabled})
	}

	for name, args := range map[string]func(from, to string) []string{
		"restore": func(from, to string) []string { return []string{"restore", from, "--data-dir", to} },
		"save":    func(from, to string) []string { return []string{"save", to, "--from", from} },
	} {
		t.Run(name, func(t *testing.T) {
			var offered []string
			for _, from := range []string{c.Dir, c.Dir + "@" + c.Now.Format(time.RFC3339Nano)} {
				target := filepath.Join(t.TempDir(), "new")
				got := runWith(t.Context(), nil, args(from, target)...)
				if _, err := os.Stat(target); got.code != 6 || err == nil || !strings.Contains(got.err, "authentication off") {
					t.Fatalf("%s: %+v", from, got)
				}
				offered = regexp.MustCompile(`\S+@rev:\d+`).FindAllString(got.err, -1)
			}

			for i, want := range []int64{revisions[2], revisions[4]} {
				if len(offered) != 2 || !strings.HasSuffix(offered[i], fmt.Sprint("@rev:", want)) {
					t.Fatalf("the hint offers %q, but not revision %d", offered, want)
				}
			}
			for _, from := range append(offered, c.Dir+"@now") {
				if got := runWith(t.Context(), nil, args(from, filepath.Join(t.TempDir(), "new"))...); got.code != 0 {
					t.Errorf("%s: %+v", from, got)
				}
			}
		})
	}

	if got := runWith(t.Context(), nil, "status", c.Dir); got.code != 6 {
		t.Errorf("status disagrees with restore: %+v", got)
	}
}
