package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
)

// TestArchives reads archives that released versions have written of etcd 3.7.3: in format 1, in both formats,
// unencrypted, and with files of "archive keep-pki". The hashes are from etcd itself.
func TestArchives(t *testing.T) {
	t.Parallel()
	for folder, hashes := range map[string]map[int64]uint32{
		filepath.Join(root, "pkg", "archive", "testdata", "v1"): {6: 2443277145, 10: 1521065274, 13: 2671271738},
		filepath.Join(root, "pkg", "archive", "testdata", "v2"): {6: 1982335100, 15: 4245986782, 19: 3174592181},
		"testdata":     {5: 2251346018, 9: 2272347255, 12: 1289797519},
		"testdata/pki": {5: 1113668876, 8: 3823137465, 12: 1964499656},
	} {
		t.Run(filepath.Base(folder), func(t *testing.T) {
			t.Parallel()
			archive := filepath.Join(folder, "archive")
			run := func(command, source string, args ...string) []byte {
				if key := filepath.Join(folder, "archive-read.key"); exists(key) {
					args = append(args, "--archive-key", key)
				}
				var out, errOut bytes.Buffer
				streams := snapshotx.Streams{In: strings.NewReader(""), Out: &out, ErrOut: &errOut}
				if code := snapshotx.Run(t.Context(), streams, append([]string{command, source, "-w", "json"}, args...)); code != 0 {
					t.Errorf("%s %s: exit code %d: %s", command, source, code, &errOut)
				}
				return out.Bytes()
			}
			run("status", archive)
			run("verify", archive)
			for revision, want := range hashes {
				moment := fmt.Sprintf("%s@rev:%d", archive, revision)
				var got struct{ Hash uint32 }
				if err := json.Unmarshal(run("hashkv", moment), &got); err != nil || got.Hash != want {
					t.Errorf("revision %d has hash %d, etcd had %d; %v", revision, got.Hash, want, err)
				}
				run("restore", moment, "--data-dir", filepath.Join(t.TempDir(), "member"))
			}
		})
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// TestKeptPKI restores the files that "archive keep-pki" of version 95c4ab2 has stored in an archive and in a file. They
// must include all files that a rebuild needs.
func TestKeptPKI(t *testing.T) {
	t.Parallel()
	for from, want := range map[string]string{
		"archive": "5c84370bb1120136", "archive@2026-12-22T16:00:45Z": "40c8742e32981018", "pki.age": "5c84370bb1120136",
	} {
		dir := filepath.Join(t.TempDir(), "pki")
		var errOut bytes.Buffer
		streams := etcdrestore.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: &errOut}
		args := []string{"archive", "get-pki", "testdata/pki/" + from, dir, "--archive-key", "testdata/pki/archive-read.key"}
		if code := etcdrestore.Run(t.Context(), streams, args); code != 0 {
			t.Errorf("%s: exit code %d: %s", from, code, &errOut)
			continue
		}
		if err := noderebuild.CheckPKI(dir); err != nil {
			t.Errorf("%s: %v", from, err)
		}
		if got := digest(t, dir); got != want {
			t.Errorf("%s: the files have the digest %s, want %s", from, got, want)
		}
	}
}

// digest returns a digest of the names and contents of all files below a directory.
func digest(t *testing.T, dir string) string {
	t.Helper()
	hash := sha256.New()
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, path))
		fmt.Fprintf(hash, "%s %x\n", path, sha256.Sum256(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return hex.EncodeToString(hash.Sum(nil)[:8])
}
