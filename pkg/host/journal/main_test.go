package journal_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// job is what a process does until it is killed: it carries out or rolls back a run.
type job struct {
	Folder string
	World  string // directory that the steps change: each creates a file
	Back   bool   // roll back the run instead of continuing it
}

// manifest is the content of a file that the run copies and then changes.
const manifest = "kind: Pod # \r\n\x00 any bytes"

func steps() []string { return []string{"stage", "stop", "cutover"} }

// These tests do not run in parallel. Between fork and exec, a child process has a copy of every open file
// of this process, and so keeps its locks.
func TestMain(m *testing.M) {
	kit.Mortal(job.run)
	os.Exit(m.Run())
}

func (j job) run(boundary func(op, path string)) error {
	folder, err := journal.Open(j.Folder, journal.Options{FS: durable.FS{Boundary: boundary}})
	if err != nil {
		return err
	}
	defer folder.Close()
	run, err := folder.Resume("")
	if errors.Is(err, journal.ErrNoRun) && !j.Back {
		run, err = folder.Create([]byte(`{"what":"everything"}`))
	}
	if err != nil {
		return err
	}
	defer run.Close()
	if j.Back {
		return j.rollBack(run, boundary)
	}
	return j.resume(run, boundary)
}

func (j job) resume(run *journal.Run, boundary func(op, path string)) error {
	if _, err := run.Keep("etcd.yaml", filepath.Join(j.World, "etcd.yaml")); err != nil {
		return err
	}
	state := run.State()
	for _, name := range steps() {
		if step, _ := state.Step(name); step.Event == journal.Done {
			continue
		}
		if err := run.Intent(name); err != nil {
			return err
		}
		boundary("step", name)
		if err := os.WriteFile(filepath.Join(j.World, name), nil, 0o600); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(j.World, "etcd.yaml"), []byte("edited"), 0o600); err != nil {
			return err
		}
		boundary("stepped", name)
		if err := run.Done(name); err != nil {
			return err
		}
	}
	return run.Finish(journal.Complete)
}

func (j job) rollBack(run *journal.Run, boundary func(op, path string)) error {
	state := run.State()
	for _, step := range state.ToUndo() {
		if err := run.Undoing(step.Name); err != nil {
			return err
		}
		boundary("undo", step.Name)
		if err := os.Remove(filepath.Join(j.World, step.Name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		boundary("undid", step.Name)
		if err := run.Undone(step.Name); err != nil {
			return err
		}
	}
	if len(state.Kept) > 0 {
		if err := restore(run, state.Kept[0]); err != nil {
			return err
		}
	}
	return run.Finish(journal.RolledBack)
}

func restore(run *journal.Run, f journal.File) error {
	fresh := f.Path + ".new"
	if err := os.RemoveAll(fresh); err != nil {
		return err
	}
	if err := run.Put(f, fresh); err != nil {
		return err
	}
	return os.Rename(fresh, f.Path)
}
