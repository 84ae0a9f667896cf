package main

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/settest"
)

func TestMain(m *testing.M) {
	if settest.InWorkPod() {
		streams := etcdrestore.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}
		os.Exit(etcdrestore.Run(context.Background(), streams, os.Args[1:]))
	}
	kit.OwnNetwork() // stored members have fixed addresses
	m.Run()
}

// program is the function Run of one of the two programs.
type program func(context.Context, etcdrestore.Streams, []string) int

// expect runs a command that has to exit with a code. It returns the standard output, or after a failure the errors.
func expect(t *testing.T, code int, run program, args ...string) []byte {
	t.Helper()
	var out, errOut bytes.Buffer
	streams := etcdrestore.Streams{In: strings.NewReader(""), Out: &out, ErrOut: &errOut}
	if got := run(t.Context(), streams, args); got != code {
		t.Fatalf("%s: exit code %d, want %d\n%s%s", args, got, code, &errOut, &out)
	}
	if code != 0 {
		return errOut.Bytes()
	}
	return out.Bytes()
}

// unpack extracts a .tar.zst into a new directory. Such a file keeps empty directories, unlike git, and compresses the
// 64 MB that etcd allocates for a log.
func unpack(t *testing.T, file string) (dir string) {
	t.Helper()
	packed, err := os.ReadFile(file)
	kit.Must(t, err)
	plain, err := zstd.NewReader(bytes.NewReader(packed))
	kit.Must(t, err)
	defer plain.Close()
	dir = t.TempDir()
	for entries := tar.NewReader(plain); ; {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		kit.Must(t, err)
		switch path := filepath.Join(dir, h.Name); h.Typeflag {
		case tar.TypeDir:
			kit.Must(t, os.MkdirAll(path, 0o700))
		case tar.TypeSymlink:
			kit.Must(t, os.Symlink(h.Linkname, path))
		default:
			content := make([]byte, h.Size)
			_, err := io.ReadFull(entries, content)
			kit.Must(t, err, os.WriteFile(path, bytes.TrimRight(content, "\x00"), 0o600), os.Truncate(path, h.Size))
		}
	}
}
