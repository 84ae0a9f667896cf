package durable_test

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// TestRemovesLeftovers checks that Create removes the part of a killed process, but neither a part that is in
// use nor files with similar names.
func TestRemovesLeftovers(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	path := filepath.Join(t.TempDir(), "snapshot.db")
	alive, err := durable.Create(path)
	kit.Must(t, err)
	defer alive.Discard()
	dead, err := durable.Create(path)
	kit.Must(t, err, dead.OS().Close()) // as after SIGKILL
	others := []string{path + ".part", path + ".2026.part", path + ".ABCDEFGH.part.gz", filepath.Join(filepath.Dir(path), "other.db.ABCDEFGH.part")}
	for _, name := range others {
		kit.Must(t, os.WriteFile(name, nil, 0o600))
	}
	next, err := durable.Create(path)
	kit.Must(t, err)
	defer next.Discard()
	if _, err := os.Stat(dead.Part()); !os.IsNotExist(err) {
		t.Errorf("%s is still there: %v", dead.Part(), err)
	}
	for _, name := range append(others, alive.Part()) {
		if _, err := os.Stat(name); err != nil {
			t.Error(err)
		}
	}
}

// TestConcurrentCreate creates many files of one name concurrently. No sweep may remove the part of another
// one, not even before it is locked.
func TestConcurrentCreate(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "snapshot.db")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 100 {
				f, err := durable.Create(path)
				if err != nil {
					t.Error(err)
					return
				}
				if _, err := os.Stat(f.Part()); err != nil {
					t.Error(err)
				}
				f.Discard()
			}
		})
	}
	all.Wait()
}
