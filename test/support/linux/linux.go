// Package linux has the system calls of tests that only Linux offers, so that these tests compile on other systems.
// There, a function skips the test, returns errors.ErrUnsupported, or does the nearest thing.
package linux

import (
	"errors"
	"syscall"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// Flags of mount(2).
const (
	ReadOnly = 0x1
	Remount  = 0x20
	Bind     = 0x1000
)

// Detach is the flag of umount2(2) for a file system that may still be in use.
const Detach = 0x2

// Mount calls mount(2). It skips the test if that is not permitted.
func Mount(t testing.TB, source, dir, kind string, flags uintptr, options string) {
	t.Helper()
	need.Root(t)
	err := mount(source, dir, kind, flags, options)
	denied := errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EACCES) // for root in a container
	need.That(t, !denied, "permission to mount")
	if err != nil {
		t.Fatalf("mount %s: %v", dir, err)
	}
}

// NeedMounts skips the test unless it can mount file systems. The same permission allows it to create namespaces.
func NeedMounts(t testing.TB) {
	t.Helper()
	dir := t.TempDir()
	Mount(t, "tmpfs", dir, "tmpfs", 0, "")
	if err := syscall.Unmount(dir, Detach); err != nil {
		t.Fatalf("unmount %s: %v", dir, err)
	}
}
