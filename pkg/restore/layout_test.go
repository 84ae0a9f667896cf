package restore_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

const oldMode = 0o750

// oldDir creates a data directory that belongs to another user, if the test runs as root.
func oldDir(t *testing.T, path string) string {
	t.Helper()
	mkdir(t, path)
	mkdir(t, filepath.Join(path, "member"))
	if err := os.Chmod(path, oldMode); err != nil {
		t.Fatal(err)
	}
	if os.Geteuid() == 0 {
		if err := os.Chown(path, 1234, 4321); err != nil {
			t.Fatal(err)
		}
		if err := unix.Lsetxattr(path, "security.selinux", []byte("system_u:object_r:etcd_test_t:s0\x00"), 0); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

// checkLike checks that all files of a target have the owner and the label of target.Like, and that the data
// directory has its permissions. It also checks that target.Like is unchanged.
func checkLike(t *testing.T, target restore.Target) {
	t.Helper()
	if target.Like == "" {
		return
	}
	want, err := durable.OwnerOf(target.Like)
	if err != nil {
		t.Fatal(err)
	}
	for _, root := range []string{target.DataDir, target.WALDir} {
		if root == "" {
			continue
		}
		count := 0
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			count++
			got, err := durable.OwnerOf(path)
			if err != nil {
				return err
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("owner of %s: %s", path, diff)
			}
			info, err := d.Info()
			mode := fs.FileMode(0o600)
			switch {
			case path == target.DataDir:
				mode = oldMode
			case d.IsDir():
				mode = 0o700
			}
			if err == nil && info.Mode().Perm() != mode {
				t.Errorf("%s has mode %v, want %v", path, info.Mode().Perm(), mode)
			}
			return err
		})
		if err != nil || count < 2 {
			t.Errorf("%d entries in %s, %v", count, root, err)
		}
	}
	info, err := os.Stat(target.Like)
	if err != nil || info.Mode().Perm() != oldMode {
		t.Errorf("the old directory: %v, %v", info, err)
	}
	entries, err := os.ReadDir(target.Like)
	if err != nil || len(entries) != 1 || entries[0].Name() != "member" {
		t.Errorf("the old directory contains %v, %v", entries, err)
	}
}

// TestTargetInUse checks that there is no hint to move a directory if an etcd uses it, because this would
// stop that etcd.
func TestTargetInUse(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "etcd")
	for _, sub := range []string{"", "member", "member/snap"} {
		mkdir(t, filepath.Join(dir, sub))
	}
	db, err := os.Create(filepath.Join(dir, "member", "snap", "db"))
	if err == nil {
		defer db.Close()
		err = unix.Flock(int(db.Fd()), unix.LOCK_EX)
	}
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := membership.New("m1=http://127.0.0.1:1", token, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = restore.Run(t.Context(), restore.Config{Path: tinySnapshot(t), Cluster: cluster, Targets: []restore.Target{{Member: "m1", DataDir: dir}}})
	if !errors.Is(err, restore.ErrTarget) || !errors.Is(err, datadir.ErrInUse) || strings.Contains(hint.Of(err), "mv ") {
		t.Errorf("got %v", err)
	}
}

func TestLikeRefuses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	old := oldDir(t, filepath.Join(dir, "old"))
	mkdir(t, filepath.Join(dir, "empty"))
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	cluster, err := membership.New("m1=http://127.0.0.1:1", token, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		target restore.Target
		want   error
		text   string
	}{
		"the target exists":        {restore.Target{DataDir: "empty", Like: old}, restore.ErrTarget, "empty"},
		"the log directory exists": {restore.Target{DataDir: "new", WALDir: "empty", Like: old}, restore.ErrTarget, "empty"},
		"Like is a file":           {restore.Target{DataDir: "new", Like: filepath.Join(dir, "file")}, restore.ErrConfig, "file"},
		"Like is missing":          {restore.Target{DataDir: "new", Like: filepath.Join(dir, "nothing")}, fs.ErrNotExist, "nothing"},
		"Like is the target":       {restore.Target{DataDir: "old", Like: old}, restore.ErrTarget, "old"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tc.target.Member = "m1"
			tc.target.DataDir = filepath.Join(dir, tc.target.DataDir)
			if tc.target.WALDir != "" {
				tc.target.WALDir = filepath.Join(dir, tc.target.WALDir)
			}
			_, err := restore.Run(t.Context(), restore.Config{Path: tinySnapshot(t), Cluster: cluster, Targets: []restore.Target{tc.target}})
			if !errors.Is(err, tc.want) || !strings.Contains(err.Error(), tc.text) {
				t.Errorf("got %v, want %v about %s", err, tc.want, tc.text)
			}
			if _, err := os.Stat(filepath.Join(dir, "new")); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the directory was created: %v", err)
			}
		})
	}
}
