package savefile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const oldBackup = "yesterday's backup"

// formats returns the content of one snapshot by the name of its file, in each format.
func formats(t *testing.T) map[string][]byte {
	t.Helper()
	dir := t.TempDir()
	plain := filepath.Join(dir, "s.db")
	kit.Must(t, fixture.Write(plain, fixture.Options{Keys: 20, Bytes: 50_000}))

	files := map[string][]byte{}
	for _, name := range []string{"s.db", "s.gz", "s.zst"} {
		path := filepath.Join(dir, name)
		if path != plain {
			_, err := Target{Path: path}.Copy(t.Context(), plain, sumOf(files["s.db"]))
			kit.Must(t, err)
		}
		data, err := os.ReadFile(path)
		kit.Must(t, err)
		files[name] = data
	}
	return files
}

func sumOf(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// TestChangedSource changes a byte after the source was hashed. No format may give a file.
func TestChangedSource(t *testing.T) {
	t.Parallel()
	files := formats(t)
	for from, data := range files {
		for _, at := range []int{0, len(data) / 2, len(data) - 1} {
			changed := slices.Clone(data)
			changed[at]++
			source := filepath.Join(t.TempDir(), from)
			kit.Must(t, os.WriteFile(source, changed, 0o600))

			for to := range files {
				dir := t.TempDir()
				_, err := Target{Path: filepath.Join(dir, to)}.Copy(t.Context(), source, sumOf(data))
				if left, _ := os.ReadDir(dir); !errors.Is(err, snapshot.ErrChanged) || len(left) > 0 {
					t.Errorf("byte %d of %s, to %s: %v, and the files %v", at, from, to, err, left)
				}
			}
		}
	}
}

// TestChangedDraft changes a byte after it was written. The old file must stay.
func TestChangedDraft(t *testing.T) {
	t.Parallel()
	files := formats(t)
	data := files["s.db"]
	for to := range files {
		target := Target{Path: filepath.Join(t.TempDir(), to), Force: true}
		kit.Must(t, os.WriteFile(target.Path, []byte(oldBackup), 0o600))
		w, err := target.Create()
		kit.Must(t, err)
		_, err = w.Write(data)
		kit.Must(t, err)
		last := len(data) - snapshot.TrailerSize - 1
		_, err = w.Draft().OS().WriteAt([]byte{data[last] + 1}, int64(last))
		kit.Must(t, err)

		_, err = w.Commit(t.Context())
		w.Discard()
		if got, _ := os.ReadFile(target.Path); !errors.Is(err, snapshot.ErrCorrupt) || string(got) != oldBackup {
			t.Errorf("%s: %v, and the file has %d bytes", to, err, len(got))
		}
	}
}

// TestEmptyTarget checks that an empty file is replaced by a private one, unless it gets content meanwhile.
func TestEmptyTarget(t *testing.T) {
	t.Parallel()
	data := formats(t)["s.db"]
	for _, name := range []string{"s.db", "s.zst"} {
		for _, meanwhile := range []string{"", oldBackup} {
			target := Target{Path: filepath.Join(t.TempDir(), name)}
			kit.Must(t, os.WriteFile(target.Path, nil, 0o644))
			w, err := target.Create()
			kit.Must(t, err)
			_, err = w.Write(data)
			kit.Must(t, err)

			kit.Must(t, os.WriteFile(target.Path, []byte(meanwhile), 0o644))
			_, committed := w.Commit(t.Context())
			w.Discard()

			info, err := os.Stat(target.Path)
			kit.Must(t, err)
			replaced := committed == nil && info.Size() > 0 && info.Mode().Perm() == 0o600
			kept := errors.Is(committed, durable.ErrExists) && info.Size() == int64(len(oldBackup))
			if replaced != (meanwhile == "") || kept != (meanwhile != "") {
				t.Errorf("%s with %q: %v, %d bytes, mode %v", name, meanwhile, committed, info.Size(), info.Mode())
			}
		}
	}
}
