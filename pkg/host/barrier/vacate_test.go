package barrier

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// A vacated directory only counts as a wrong path after a run has given etcd another one.
func TestVacate(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "etcd")
	create(t, dir, "member/snap/db")
	kit.Must(t, Vacate(durable.FS{}, dir, dir+"-aside"))

	_, moved := os.Stat(dir + "-aside/member/snap/db")
	stands, err := Path{Dir: dir}.Stands()
	if kit.Must(t, moved, err); !stands {
		t.Error("etcd can start without its data")
	}
	if s := (History{}).State("", dir, ""); s.Blocked != "" {
		t.Errorf("before a run: %+v", s)
	}
	if s := (History{Data: dir + "-new", Earlier: []Path{{Dir: dir}}}).State("", dir, ""); s.Blocked != dir {
		t.Errorf("after a run: %+v", s)
	}
}
