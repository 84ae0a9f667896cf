package controlplane_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// folders returns the names of the enabled and of the disabled manifests.
func folders(t *testing.T, m *machine) (in, out []string) {
	t.Helper()
	for dir, names := range map[string]*[]string{m.Folder: &in, m.Parked: &out} {
		entries, err := os.ReadDir(dir)
		if !errors.Is(err, os.ErrNotExist) {
			kit.Must(t, err)
		}
		for _, e := range entries {
			*names = append(*names, e.Name())
		}
	}
	return in, out
}

// Manifests are moved byte for byte. Moving a manifest again has no effect.
func TestTakeOutAndPutIn(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	for range 2 {
		kit.Must(t, m.TakeOut(pod("kube-apiserver"), pod(controlplane.Etcd)))
		in, out := folders(t, m)
		if diff := cmp.Diff([][]string{{"kube-scheduler.yaml"}, {"etcd.yaml", "kube-apiserver.yaml"}}, [][]string{in, out}); diff != "" {
			t.Error(diff)
		}
	}
	for range 2 {
		kit.Must(t, m.PutIn(pod(controlplane.Etcd)))
		in, out := folders(t, m)
		if diff := cmp.Diff([][]string{{"etcd.yaml", "kube-scheduler.yaml"}, {"kube-apiserver.yaml"}}, [][]string{in, out}); diff != "" {
			t.Error(diff)
		}
	}
	if text, err := os.ReadFile(filepath.Join(m.Folder, "etcd.yaml")); err != nil || string(text) != "etcd" {
		t.Errorf("%q, %v", text, err)
	}
	if info, err := os.Stat(m.Parked); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
}

// TakeOut and PutIn work if configuration management has restored an identical copy of the manifest.
func TestManifestPutBack(t *testing.T) {
	t.Parallel()
	etcd := pod(controlplane.Etcd)
	for name, tc := range map[string]struct {
		do      func(*machine) error
		in, out []string
	}{
		"TakeOut": {func(m *machine) error { return m.TakeOut(etcd) }, []string{"kube-apiserver.yaml", "kube-scheduler.yaml"}, []string{"etcd.yaml"}},
		"PutIn":   {func(m *machine) error { return m.PutIn(etcd) }, []string{"etcd.yaml", "kube-apiserver.yaml", "kube-scheduler.yaml"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t)
			kit.Must(t, m.TakeOut(etcd))
			kit.Must(t, os.WriteFile(filepath.Join(m.Folder, "etcd.yaml"), []byte("etcd"), 0o600))
			kit.Must(t, tc.do(m))
			in, out := folders(t, m)
			if diff := cmp.Diff([][]string{tc.in, tc.out}, [][]string{in, out}); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// TakeOutOf disables the new manifest whatever configuration management has changed, and the old manifest
// is never lost.
func TestTakeOutOf(t *testing.T) {
	t.Parallel()
	etcd := pod(controlplane.Etcd)
	for name, text := range map[string]string{"edited": "new", "the same": "etcd"} {
		for when, change := range map[string]func(m *machine, coming *controlplane.Node) error{
			"enabled":  func(_ *machine, coming *controlplane.Node) error { return coming.PutIn(etcd) },
			"disabled": func(*machine, *controlplane.Node) error { return nil },
			"disabled, old one restored": func(m *machine, _ *controlplane.Node) error {
				return os.WriteFile(filepath.Join(m.Folder, "etcd.yaml"), []byte("etcd"), 0o600)
			},
			"enabled, replaced by the old one": func(m *machine, coming *controlplane.Node) error {
				return errors.Join(coming.PutIn(etcd), os.WriteFile(filepath.Join(m.Folder, "etcd.yaml"), []byte("etcd"), 0o600))
			},
		} {
			t.Run(name+", "+when, func(t *testing.T) {
				t.Parallel()
				m := newMachine(t)
				kit.Must(t, m.TakeOut(etcd))
				coming := m.Node
				coming.Parked = filepath.Join(m.Parked, "new")
				kit.Must(t, coming.Write(etcd, []byte(text), &m.Node))
				kit.Must(t, change(m, &coming))
				kit.Must(t, coming.TakeOutOf(&m.Node, etcd))
				if in, err := coming.Where(etcd); in || err != nil {
					t.Errorf("enabled: %t, %v", in, err)
				}
				kit.Must(t, os.RemoveAll(coming.Parked))
				kit.Must(t, m.PutIn(etcd))
				if text, err := os.ReadFile(filepath.Join(m.Folder, "etcd.yaml")); err != nil || string(text) != "etcd" {
					t.Errorf("%q, %v", text, err)
				}
			})
		}
	}
}

// If a manifest exists in both directories or in neither, the user has to decide. Nothing is changed.
func TestManifestNotWhereItShouldBe(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]func(*testing.T, *machine){
		"both": func(t *testing.T, m *machine) {
			kit.Must(t, m.TakeOut(pod(controlplane.Etcd)))
			kit.Must(t, os.WriteFile(filepath.Join(m.Folder, "etcd.yaml"), []byte("an upgrade's"), 0o600))
		},
		"neither": func(t *testing.T, m *machine) { kit.Must(t, os.Remove(filepath.Join(m.Folder, "etcd.yaml"))) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t)
			tc(t, m)
			inBefore, outBefore := folders(t, m)
			etcd := pod(controlplane.Etcd)
			for what, err := range map[string]error{
				"TakeOut": m.TakeOut(etcd), "PutIn": m.PutIn(etcd), "Halt": m.Halt(t.Context(), etcd), "Start": m.Start(t.Context(), etcd),
			} {
				if !errors.Is(err, controlplane.ErrManifest) {
					t.Errorf("%s: %v", what, err)
				}
			}
			in, out := folders(t, m)
			if diff := cmp.Diff([][]string{inBefore, outBefore}, [][]string{in, out}); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// If the process is killed at any change, every manifest is in exactly one directory, and the same call
// completes the work.
func TestKilledWhileMoving(t *testing.T) {
	t.Parallel()
	for at := 1; ; at++ {
		m := newMachine(t)
		killed := kit.BrokenOff(t, at, func(boundary func(op, path string)) error {
			m.FS.Boundary = boundary
			err := m.TakeOut(all()...)
			for _, p := range all() {
				err = errors.Join(err, m.PutIn(p))
			}
			return err
		})
		if !killed {
			if at < 10 {
				t.Errorf("only %d changes were intercepted", at)
			}
			return
		}
		in, out := folders(t, m)
		if len(in)+len(out) != len(all()) {
			t.Errorf("killed at change %d: enabled %v, disabled %v", at, in, out)
		}
		m.FS.Boundary = nil
		kit.Must(t, m.TakeOut(all()...))
		if in, out := folders(t, m); len(in) != 0 || len(out) != len(all()) {
			t.Errorf("killed at change %d, then repeated: enabled %v, disabled %v", at, in, out)
		}
	}
}
