package barrier

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/linux"
)

const id = "20261126T120000Z-4f2a"

// place is a way to set up a data directory, and a log directory, before etcd has started.
type place struct {
	prepare func(t *testing.T, data, log string)
	log     string // relative to the parent of the data directory "etcd"; "": in the data directory
	old     string // where the old data is afterwards, relative to the same directory
}

func places() map[string]place {
	return map[string]place{
		"a directory":   {old: "etcd-old-" + id},
		"a mount point": {old: "etcd/old-" + id, prepare: func(t *testing.T, data, _ string) { mount(t, data) }},
		"a link": {old: "etcd.target-old-" + id, prepare: func(t *testing.T, data, _ string) {
			kit.Must(t, os.Mkdir(data+".target", 0o700), os.Symlink("etcd.target", data))
		}},
		"a disk below member":   {old: "etcd", prepare: func(t *testing.T, data, _ string) { mount(t, datadir.SnapDir(data)) }},
		"a log next to it":      {old: "etcd-old-" + id, log: "wal"},
		"a log in it":           {old: "etcd-old-" + id, log: "etcd/wal"},
		"a log on its own disk": {old: "etcd-old-" + id, log: "disk/wal", prepare: func(t *testing.T, _, log string) { mount(t, filepath.Dir(log)) }},
	}
}

// mount makes a directory a mount point.
func mount(t *testing.T, dir string) {
	t.Helper()
	kit.Must(t, os.MkdirAll(dir, 0o700))
	linux.Mount(t, dir, dir, "", linux.Bind, "")
	t.Cleanup(func() { kit.Must(t, unix.Unmount(dir, linux.Detach)) })
}

// in prepares the place in a new directory, and returns the paths of the data and of the log.
func (p place) in(t *testing.T) (data, log Path) {
	t.Helper()
	dir := t.TempDir()
	data, log = Path{filepath.Join(dir, "etcd"), false, id}, Path{"", true, id}
	if p.log != "" {
		log.Dir = filepath.Join(dir, p.log)
	}
	if p.prepare != nil {
		p.prepare(t, data.Dir, log.Dir)
	}
	return data, log
}

func put(files durable.FS, data, log Path) error {
	if err := data.Put(files); err != nil || log.Dir == "" {
		return err
	}
	return log.Put(files)
}

// No version of etcd starts at an earlier path, and the old data still works where it has moved (I11, I3).
func TestEtcdRefuses(t *testing.T) {
	t.Parallel()
	for _, version := range etcdtest.Servers() {
		for _, name := range []string{"a directory", "a disk below member", "a log next to it"} { // one for each kind of barrier
			t.Run(string(version)+"/"+name, func(t *testing.T) {
				t.Parallel()
				data, log := places()[name].in(t)
				cluster := etcdtest.New(t, etcdtest.Config{Version: version})
				m := cluster.Members[0]
				m.DataDir, m.WALDir = data.Dir, log.Dir
				cluster.Start(t)
				_, err := m.Client(t).Put(t.Context(), "old", "value")
				kit.Must(t, err)
				if err := data.Put(durable.FS{}); !errors.Is(err, datadir.ErrInUse) {
					t.Fatalf("while etcd runs: %v", err)
				}
				m.Stop(t)
				kit.Must(t, put(durable.FS{}, data, log))

				starts := [][2]string{{data.Dir, log.Dir}, {data.Dir, filepath.Join(t.TempDir(), "wal")}}
				if log.Dir != "" {
					starts = append(starts, [2]string{t.TempDir(), log.Dir})
				}
				for _, dirs := range starts {
					if m.DataDir, m.WALDir = dirs[0], dirs[1]; !m.Refuses(t) {
						t.Errorf("etcd serves with %q", dirs)
					}
				}
				if m.DataDir, m.WALDir = data.Old(), log.Old(); m.DataDir == data.Dir {
					kit.Must(t, os.Remove(filepath.Join(data.Dir, proxy)))
				}
				m.Start(t)
				m.Ready(t)
				if got, err := m.Client(t).Get(t.Context(), "old"); err != nil || got.Count != 1 {
					t.Errorf("the old data: %v, %v", got, err)
				}
			})
		}
	}
}

// After an interruption at any change, a path has its data or a barrier, no file is lost, and the next call
// completes the work (I8).
func TestPutKilled(t *testing.T) {
	t.Parallel()
	for name, p := range places() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for n, killed := 1, true; killed; n++ {
				data, log := p.in(t)
				fill(t, data.Dir, log.Dir)
				kit.Must(t, os.WriteFile(filepath.Join(data.Dir, "backup.db"), nil, 0o600))
				want := content(t, data.Dir, log.Dir)
				killed = kit.BrokenOff(t, n, func(boundary func(op, path string)) error { return put(durable.FS{Boundary: boundary}, data, log) })
				if !stands(t, data) && !exists(datadir.DBPath(data.Dir)) || log.Dir != "" && !stands(t, log) && !HasLog(log.Dir) {
					t.Fatalf("killed at %d: etcd would start an empty cluster", n)
				}
				kit.Must(t, put(durable.FS{}, data, log))
				if !stands(t, data) || log.Dir != "" && (!stands(t, log) || HasLog(log.Dir)) {
					t.Fatalf("killed at %d: a barrier is missing", n)
				}
				if old := filepath.Join(filepath.Dir(data.Dir), p.old); data.Old() != old {
					t.Fatalf("killed at %d: the old data is in %s, want %s", n, data.Old(), old)
				}
				if got := content(t, data.Old(), log.Old()); !maps.Equal(got, want) || !exists(filepath.Join(data.Dir, "backup.db")) {
					t.Fatalf("killed at %d: the old data is %v, want %v", n, got, want)
				}
			}
		})
	}
}

// A log that cannot be renamed stays behind its barrier, and a path that was removed is created again.
func TestPutWithoutMoving(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	data, log := Path{filepath.Join(dir, "removed", "etcd"), false, id}, Path{filepath.Join(dir, "wal"), true, id}
	mount(t, log.Dir)
	fill(t, filepath.Join(dir, "other"), log.Dir)
	kit.Must(t, put(durable.FS{}, data, log))
	if !stands(t, data) || !stands(t, log) || !HasLog(log.Old()) {
		t.Errorf("data: %v, log: %v in %s", stands(t, data), stands(t, log), log.Old())
	}
	if _, err := datadir.Open(data.Dir, datadir.Options{}); !errors.Is(err, datadir.ErrNotDataDir) {
		t.Errorf("a barrier is read as %v", err)
	}
}

// If the user has removed a barrier and etcd has written new data there, both are kept (I3).
func TestPutAgain(t *testing.T) {
	t.Parallel()
	data, log := place{}.in(t)
	fill(t, data.Dir, "")
	first := content(t, data.Dir, "")
	kit.Must(t, put(durable.FS{}, data, log), os.Remove(filepath.Join(data.Dir, member)))
	fill(t, data.Dir, "")
	kit.Must(t, os.WriteFile(datadir.DBPath(data.Dir), []byte("second"), 0o600), put(durable.FS{}, data, log))
	if !stands(t, data) || !maps.Equal(content(t, data.Old(), ""), first) || content(t, data.Dir, "")["db"] != "second" {
		t.Errorf("%v and %v", content(t, data.Old(), ""), content(t, data.Dir, ""))
	}
}

func stands(t *testing.T, p Path) bool {
	t.Helper()
	is, err := p.Stands()
	kit.Must(t, err)
	return is
}

// fill creates a database and a segment that contain their paths.
func fill(t *testing.T, data, log string) {
	t.Helper()
	if log == "" {
		log = datadir.WALDir(data)
	}
	for _, file := range []string{datadir.DBPath(data), filepath.Join(log, datadir.WALName(0, 0))} {
		kit.Must(t, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(file), 0o600))
	}
}

// content returns etcd's files in a data directory and a log directory, by name.
func content(t *testing.T, data, log string) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, dir := range strings.Fields(filepath.Join(data, member) + " " + log) {
		kit.Must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			text, err := os.ReadFile(path)
			files[e.Name()] = string(text)
			return err
		}))
	}
	return files
}
