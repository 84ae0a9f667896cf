//go:build unix

package bounded

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestAtTheLimit checks that a file and a pipe are read up to the limit, and refused with one more byte.
func TestAtTheLimit(t *testing.T) {
	t.Parallel()
	const limit = 2 << 20
	for _, size := range []int{0, 1, 1 << 20, 1<<20 + 1, limit, limit + 1} {
		content := bytes.Repeat([]byte("abcdefg"), size)[:size]
		file := filepath.Join(t.TempDir(), "file")
		pipe := file + ".pipe"
		kit.Must(t, os.WriteFile(file, content, 0o600), syscall.Mkfifo(pipe, 0o600))
		if err := errors.Join(Check(file, limit), Check(pipe, limit)); (err != nil) != (size > limit) {
			t.Errorf("Check of %d bytes: %v", size, err)
		}

		go func() { _ = os.WriteFile(pipe, content, 0o600) }() // a failure shows as wrong content
		for _, path := range []string{file, pipe} {
			got, err := ReadFile(path, limit)
			if size > limit && !errors.Is(err, ErrTooLarge) {
				t.Errorf("%s with %d bytes: %v", path, size, err)
			}
			if size <= limit && (got == nil || !bytes.Equal(got, content)) {
				t.Errorf("%s: read %d of %d bytes: %v", path, len(got), size, err)
			}
		}
	}
}

// TestOtherKindsOfFiles checks the errors for a device, a directory, a missing file, and a pipe without a writer.
func TestOtherKindsOfFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for path, want := range map[string]error{"/dev/zero": ErrTooLarge, os.DevNull: nil, dir: syscall.EISDIR, dir + "/none": fs.ErrNotExist} {
		if _, err := ReadFile(path, ArchiveKey); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", path, err, want)
		}
		if err := Check(path, ArchiveKey); (err != nil) != errors.Is(want, ErrTooLarge) {
			t.Errorf("Check of %s: %v", path, err)
		}
	}

	pipe := filepath.Join(dir, "pipe")
	kit.Must(t, syscall.Mkfifo(pipe, 0o600))
	if _, err := open(pipe, time.Nanosecond); !errors.Is(err, ErrNoWriter) {
		t.Errorf("a pipe without a writer: %v", err)
	}
}

// TestManualHasTheLimits checks that docs/limits.md has a row with the value of each constant.
func TestManualHasTheLimits(t *testing.T) {
	t.Parallel()
	rows := map[string]Limit{
		"the key file of an archive":  ArchiveKey,
		"a file with a token":         Credential,
		"an encryption configuration": EncryptionConfig,
		"the manifest of a static":    Manifest,
		"any other small file":        File,
		"a kubeconfig":                Kubeconfig,
		"the journal of a run":        Journal,
		"the certificates and":        PKI,
		"a request to a node":         NodeMessage,
		"an answer of a store":        Answer,
		"a list from an API server":   List,
	}
	source, err := os.ReadFile("limits.go")
	kit.Must(t, err)
	if constants := bytes.Count(source, []byte(" Limit = ")); constants != len(rows) {
		t.Errorf("%d constants, but %d rows", constants, len(rows))
	}

	page, err := os.ReadFile("../../../docs/limits.md")
	kit.Must(t, err)
	check := func(start, value string) {
		_, row, _ := strings.Cut(string(page), "\n| "+start)
		row, _, _ = strings.Cut(row, "\n")
		if !strings.HasSuffix(row, "| "+value+" |") {
			t.Errorf("the row %q does not end with %s", start+row, value)
		}
	}
	for start, limit := range rows {
		check(start, limit.String())
	}
	check("the wait until a process opens", WriterWait.String())
}
