//go:build linux

package directory

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func write(t *testing.T, file, text string) {
	t.Helper()
	kit.Must(t, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600))
}

// TestUnmounted configures file systems in every way, and mounts none.
func TestUnmounted(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	write(t, root+"/etc/fstab", `UUID=1 / ext4 defaults 0 1
# nas:/old /old nfs defaults 0 0
nas:/a /mnt/a nfs4 nofail 0 0
nas:/b /mnt/with\040space/ cifs defaults 0 0
LABEL=offline /mnt/disk ext4 noauto,nofail 0 2
tmpfs /mnt/memory tmpfs defaults
/data /mnt/bound none bind
/dev/sdc /mnt/short
/dev/sdd /named auto defaults
/dev/sde /swap swap sw
`)
	write(t, root+"/etc/systemd/system/mnt-unit.mount", "[Mount]\nWhat=/dev/sdf\nWhere=/mnt/unit\n")
	write(t, root+"/usr/lib/systemd/system/tmp.mount", "[Mount]\nWhat=tmpfs\nWhere=/tmp\nType=tmpfs\n")
	kit.Must(t, os.MkdirAll(root+"/mnt/disk", 0o700), os.MkdirAll(root+"/mnt/real", 0o700))
	for link, target := range map[string]string{
		"/link": "mnt/disk", "/deep": "/link/prod", "/named": "/mnt/real", "/dangling": "/media/usb",
	} {
		kit.Must(t, os.Symlink(target, root+link))
	}
	for path, want := range map[string]string{
		"/mnt/a": "mount /mnt/a", "/mnt/a/x": "mount /mnt/a", "/mnt/with space/x": "mount '/mnt/with space'",
		"/mnt/disk/x": "mount /mnt/disk", "/mnt/memory/x": "mount /mnt/memory", "/mnt/bound/x": "mount /mnt/bound",
		"/mnt/short/x": "mount /mnt/short", "/mnt/unit/x": "systemctl start mnt-unit.mount",
		"/link/x": "mount /mnt/disk", "/deep": "mount /mnt/disk", "/mnt/real/x": "mount /named", "/dangling": "/dangling",
		"/mnt/ab": "", "/old/x": "", "/swap/x": "", "/tmp/x": "",
	} {
		err := (&mountedDisk{path: path, info: disk.Mountinfo, root: root}).checkWritable(t.Context())
		if (err == nil) != (want == "") || err != nil && !strings.HasSuffix(hint.Of(err), want) {
			t.Errorf("%s: %v: %s; want %q", path, err, hint.Of(err), want)
		}
	}
}

// TestBelowMountPoint changes nothing there, but reads an archive that exists.
func TestBelowMountPoint(t *testing.T) {
	t.Parallel()
	root, dir := t.TempDir(), t.TempDir()
	write(t, root+"/etc/fstab", "LABEL=offline "+dir+" ext4 noauto\n")
	d := &directory{path: dir, disk: &mountedDisk{path: dir, info: disk.Mountinfo, root: root}}
	for _, want := range []error{disk.ErrNotMounted, store.ErrNotFound} {
		for _, err := range []error{d.Put(t.Context(), "new", strings.NewReader(""), 0), d.Delete(t.Context(), "old")} {
			if !errors.Is(err, disk.ErrNotMounted) {
				t.Errorf("a change: %v", err)
			}
		}
		if _, err := d.Get(t.Context(), "new"); !errors.Is(err, want) {
			t.Errorf("Get: %v, want %v", err, want)
		}
		write(t, dir+"/old", "")
	}
	write(t, root+"/etc/fstab", "")
	kit.Must(t, d.Put(t.Context(), "new", strings.NewReader(""), 0))
}

// TestUnmountedLater unmounts a file system that is not configured, and to which a link leads.
func TestUnmountedLater(t *testing.T) {
	t.Parallel()
	root, dir := t.TempDir(), disk.Resolve(t.TempDir())
	kit.Must(t, os.Symlink(dir, root+"/link"))
	d := &mountedDisk{path: root + "/link/archive", info: root + "/mountinfo", root: root}
	for _, at := range []string{dir, "/other", dir} {
		write(t, d.info, "22 1 8:1 / / rw\n30 22 0:40 / "+at+" rw\n")
		if err := d.checkWritable(t.Context()); (err == nil) != (at == dir) {
			t.Errorf("with %s: %v", at, err)
		}
	}
}
