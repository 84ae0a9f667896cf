package archivecmd

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestKeyItself gives keys instead of the paths of their files, as CI systems do.
func TestKeyItself(t *testing.T) {
	t.Parallel()
	key, err := archive.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "archive-write.key")
	if err := os.WriteFile(file, []byte(key.WritingText()), 0o600); err != nil {
		t.Fatal(err)
	}
	strange := filepath.Join(t.TempDir(), "SEAL-1 age1"+strings.Repeat("x", 60))
	if err := os.WriteFile(strange, []byte(key.WritingText()), 0o600); err != nil {
		t.Fatal(err)
	}
	for given, warned := range map[string]bool{
		file:              false,
		strange:           false,
		key.ReadingText(): true,
		key.WritingText(): true,
		strings.ReplaceAll(key.ReadingText(), "\n", " "):                                    true,
		strings.ReplaceAll(key.WritingText(), "\n", " "):                                    true,
		strings.ReplaceAll(key.ReadingText()+key.WritingText(), "\n", " "):                  true,
		strings.ReplaceAll(key.WritingText(), "\n", `\n`):                                   true,
		strings.Fields(key.ReadingText()[strings.LastIndex(key.ReadingText(), "AGE-"):])[0]: true,
	} {
		var stderr bytes.Buffer
		fetcher, _ := NewFetcher(output.Streams{ErrOut: &stderr})
		access := Access{KeyFile: given, fetcher: fetcher}
		for range 2 {
			if got, err := access.Key(); err != nil || got.WritingText() != key.WritingText() {
				t.Errorf("%q: %v", given, err)
			}
		}
		if n := strings.Count(stderr.String(), "warning: "); n > 1 || n == 1 != warned {
			t.Errorf("%q: %s", given, stderr.String())
		}
	}
}

// TestKeyHere opens an archive in the directory with its key files, and an archive that needs no key.
//
// Not parallel: it changes the directory.
func TestKeyHere(t *testing.T) {
	sealed, err := filepath.Abs("../../../pkg/archive/testdata/v2")
	if err != nil {
		t.Fatal(err)
	}
	key, err := os.ReadFile(filepath.Join(sealed, "archive-read.key"))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	t.Setenv(keyVariable, "")
	reads := func(url string) (printed string, err error) {
		var stderr bytes.Buffer
		fetcher, _ := NewFetcher(output.Streams{ErrOut: &stderr})
		a, err := (&Access{fetcher: fetcher}).Open(t.Context(), url)
		if err == nil {
			_, err = a.Head(t.Context())
		}
		return stderr.String(), err
	}
	if _, err := reads(sealed + "/archive"); !errors.Is(err, archive.ErrKey) {
		t.Errorf("without a key: %v", err)
	}
	if err := os.WriteFile(ReadKeyFile, key, 0o600); err != nil {
		t.Fatal(err)
	}
	if printed, err := reads(sealed + "/archive"); err != nil || !strings.Contains(printed, "using archive-read.key") {
		t.Errorf("%s, %v", printed, err)
	}
	if printed, err := reads(t.TempDir()); err != nil || printed != "" {
		t.Errorf("an archive that needs no key: %s, %v", printed, err)
	}
}

// TestNoKey checks that a missing key is not reported as a fault of an object.
//
// Not parallel: it sets an environment variable.
func TestNoKey(t *testing.T) {
	t.Setenv(keyVariable, "")
	const url = "../../../pkg/archive/testdata/v2/archive"
	fetcher, _ := NewFetcher(output.Streams{ErrOut: t.Output()})
	defer fetcher.Close()
	fetcher.progress = func() archive.Progress { return nil }
	_, err := (&Access{fetcher: fetcher}).File(t.Context(), url)
	if !errors.Is(err, archive.ErrKey) || err.Error() != "the key of the archive is needed to read "+url {
		t.Errorf("without a key: %v", err)
	}
	_, missing := (&Access{KeyFile: "missing.key"}).Key()
	for _, err := range []error{err, missing} {
		if next := output.HintOf(err); !strings.Contains(next, "`archive install`") || !strings.Contains(next, ReadKeyFile) {
			t.Errorf("%v has the hint %q", err, next)
		}
	}
}
