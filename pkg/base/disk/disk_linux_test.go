package disk_test

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestShared(t *testing.T) {
	t.Parallel()
	sys := t.TempDir()
	kit.Must(t, os.MkdirAll(filepath.Join(sys, "dev/block"), 0o700))
	for number, dir := range map[string]string{"8:1": "sda/sda1", "8:2": "sda/sda2", "8:16": "sdb", "253:0": "dm-0"} {
		kit.Must(t, os.MkdirAll(filepath.Join(sys, dir, "slaves"), 0o700), os.Symlink("../../"+dir, filepath.Join(sys, "dev/block", number)))
	}
	kit.Must(t, os.WriteFile(filepath.Join(sys, "sda/sda1/partition"), nil, 0o600), os.WriteFile(filepath.Join(sys, "sda/sda2/partition"), nil, 0o600),
		os.Symlink("../../sda/sda2", filepath.Join(sys, "dm-0/slaves/sda2")))
	sda1, nfs := unix.Mkdev(8, 1), unix.Mkdev(0, 52)
	for name, tc := range map[string]struct {
		a, b uint64
		want bool
	}{
		"one file system":          {disk.Device(sys), disk.Device(filepath.Join(sys, "dev")), true},
		"two partitions":           {sda1, unix.Mkdev(8, 2), true},
		"a logical volume":         {sda1, unix.Mkdev(253, 0), true},
		"another disk":             {sda1, unix.Mkdev(8, 16), false},
		"a network file system":    {sda1, nfs, false},
		"two network file systems": {nfs, nfs + 1, false},
		"both are unknown":         {0, disk.Device(filepath.Join(sys, "missing")), false},
	} {
		if disk.Shared(sys, tc.a, tc.b) != tc.want || disk.Shared(sys, tc.b, tc.a) != tc.want {
			t.Errorf("%s: want %t", name, tc.want)
		}
	}
}

func TestSizeOfLink(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	link := filepath.Join(t.TempDir(), "etcd")
	kit.Must(t, os.WriteFile(filepath.Join(dir, "db"), []byte("12345"), 0o600), os.Symlink(dir, link))

	if got := disk.SizeOf(link); got != 5 {
		t.Errorf("got %d bytes", got)
	}
}
