package disk

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

func TestOutside(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	kit.Must(t, err, os.Symlink("/data/etcd", dir+"/far"), os.Symlink("missing", dir+"/near"))

	for path, want := range map[string]bool{
		dir: false, dir + "/missing": false, dir + "/near/file": false, "relative": false,
		dir + "/far": true, dir + "/far/member": true, dir + "-other": true,
	} {
		if got := outside([]string{"/", dir}, path); got != want {
			t.Errorf("%s: got %t", path, got)
		}
	}
}

func TestOnlyConfinedPodsHidePaths(t *testing.T) {
	const path = "/not-mounted/file"
	if InPod() || IsHidden(path) {
		t.Error("a path is hidden on a host")
	}

	for root, want := range map[string]bool{"/": false, "": true} {
		t.Setenv(ViewVariable, root)
		if !InPod() || IsHidden(path) != want {
			t.Errorf("with the root %q: in a pod %t, hidden %t", root, InPod(), IsHidden(path))
		}
	}
}
