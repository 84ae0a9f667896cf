package transport_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// The program of a workstation that does not run Linux cannot be used on a node.
func TestProgramOfAnotherSystem(t *testing.T) {
	machO := filepath.Join(t.TempDir(), "kubectl-etcd_restore")
	if err := os.WriteFile(machO, []byte("\xcf\xfa\xed\xfe\x0c\x00\x00\x01"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := transport.OpenProgram(machO)
	if !errors.Is(err, transport.ErrProgram) || !strings.Contains(hint.Of(err), "--node-program FILE") {
		t.Errorf("%v", err)
	}
}

// MakeFolder returns ErrFolder if another user owns the directory or can write to it.
func TestMakeFolder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	spoil := map[string]func(string) error{
		"open": func(path string) error { return os.Chmod(path, 0o777) },
	}
	if os.Geteuid() == 0 { // only root can change the owner
		spoil["foreign"] = func(path string) error { return os.Chown(path, 65534, 65534) }
	}
	for name, spoil := range spoil {
		path := filepath.Join(dir, name)
		for range 2 { // the first call creates it, the second finds it
			if err := transport.MakeFolder(path); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if err := spoil(path); err != nil {
			t.Fatal(err)
		}
		for _, refused := range []string{path, filepath.Join(path, "below")} {
			if err := transport.MakeFolder(refused); !errors.Is(err, transport.ErrFolder) {
				t.Errorf("%s: got %v, want ErrFolder", refused, err)
			}
		}
	}
}
