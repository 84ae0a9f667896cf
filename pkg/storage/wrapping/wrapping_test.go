package wrapping_test

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// snapshotWith returns a database with one value, followed by its hash.
func snapshotWith(t testing.TB, value []byte) []byte {
	t.Helper()
	db, err := bbolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, &bbolt.Options{NoSync: true, PageSize: 1024})
	kit.Must(t, err)
	defer db.Close()
	kit.Must(t, db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("key"))
		kit.Must(t, err)
		return bucket.Put([]byte("k"), value)
	}))

	var out bytes.Buffer
	kit.Must(t, db.View(func(tx *bbolt.Tx) error {
		_, err := tx.WriteTo(&out)
		return err
	}))
	sum := sha256.Sum256(out.Bytes())
	return append(out.Bytes(), sum[:]...)
}

func unwrap(file []byte) ([]byte, error) {
	r, err := wrapping.Unwrap("file", iotest.HalfReader(bytes.NewReader(file)), nil)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func throughTerminal(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n")) }

func gzipped(t testing.TB, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(b)
	kit.Must(t, err, w.Close())
	return out.Bytes()
}

// The HTTP gateway sends one line of JSON for each 32 KiB. That is another format, and the hint's command decodes it.
func TestAnswerOfGateway(t *testing.T) {
	original := snapshotWith(t, bytes.Repeat([]byte("v"), 100_000))
	var answer []byte
	for piece := range slices.Chunk(original, 32<<10) {
		answer = fmt.Appendf(answer, `{"result":{"blob":%q,"version":"3.7.0"}}`+"\n", base64.StdEncoding.EncodeToString(piece))
	}

	for name, file := range map[string][]byte{"plain": answer, "compressed": gzipped(t, answer)} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			kit.Must(t, os.WriteFile("file", file, 0o600))
			_, err := unwrap(file)
			_, command, found := strings.Cut(hint.Of(err), "decode it: ")
			if !errors.Is(err, wrapping.ErrWrongFile) || !found {
				t.Fatalf("%v, with the hint %q", err, hint.Of(err))
			}

			kit.Must(t, exec.CommandContext(t.Context(), "sh", "-c", command).Run())
			decoded, err := os.ReadFile("file.db")
			kit.Must(t, err)
			if !bytes.Equal(decoded, original) {
				t.Errorf("%s has written %d bytes that are not the snapshot", command, len(decoded))
			}
		})
	}
}

// A database that begins with a long text from Windows has not passed through a terminal. Small ones have their few line
// feeds in any place: in a meta page, in the hash, or nowhere.
func TestLineFeedsInOddPlaces(t *testing.T) {
	t.Parallel()
	values := [][]byte{append(bytes.Repeat([]byte("line\r\n"), 200_000), "\n\n"...)}
	for i := range 300 {
		values = append(values, fmt.Append(nil, i))
	}

	for i, value := range values {
		want := snapshotWith(t, value)
		packed := gzipped(t, want)
		for how, file := range map[string][]byte{
			"plain": want, "gzip": packed, "terminal": throughTerminal(want), "gzip, terminal": throughTerminal(packed),
			"terminal, text": append(throughTerminal(want), "pod deleted\n"...),
			"base64, text":   append(base64.StdEncoding.AppendEncode(nil, packed), "Connection to cp1 closed.\n"...),
		} {
			if got, err := unwrap(file); !bytes.Equal(got, want) {
				t.Errorf("value %d, %s: %v", i, how, err)
			}
		}
	}
}

// The file of a member is longer than its pages, and has no hash.
func TestDatabaseOfMemberIsUnchanged(t *testing.T) {
	t.Parallel()
	snapshot := snapshotWith(t, []byte("a\nb"))
	for _, after := range [][]byte{nil, make([]byte, 16<<20), bytes.Repeat([]byte{0xa5}, 4096)} {
		db := slices.Concat(snapshot[:len(snapshot)-sha256.Size], after)
		if wrapped, err := wrapping.Wrapped(t.Context(), bytes.NewReader(db), int64(len(db))); wrapped || err != nil {
			t.Errorf("%d more bytes: %v, %v", len(after), wrapped, err)
		}
		if got, err := unwrap(gzipped(t, db)); !bytes.Equal(got, db) {
			t.Errorf("%d more bytes, gzip: %v", len(after), err)
		}
	}
}

// FuzzUnwrap checks that every refusal has a hint.
func FuzzUnwrap(f *testing.F) {
	snapshot := snapshotWith(f, []byte("a\nb"))
	f.Add(throughTerminal(append([]byte("banner\n"), snapshot...)))
	f.Add(base64.StdEncoding.AppendEncode(nil, gzipped(f, snapshot)))
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := unwrap(file); err != nil && hint.Of(err) == "" {
			t.Error(err)
		}
	})
}

func TestManualHasTheLimits(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/limits.md")
	kit.Must(t, err)
	for start, value := range map[string]string{
		"the size that the first pages": fmt.Sprint(wrapping.MaxSize>>30, " GiB"),
		"the content of such":           fmt.Sprint(wrapping.MaxExtra>>20, " MiB"),
		"the window of zstd":            fmt.Sprint(wrapping.MaxWindow>>20, " MiB"),
		"wrappings around":              fmt.Sprint(wrapping.MaxLayers),
		"text before a snapshot":        fmt.Sprint(wrapping.MaxText>>20, " MiB"),
		"text before the base64":        fmt.Sprint(wrapping.MaxTextBeforeBase64>>10, " KiB"),
	} {
		_, row, _ := strings.Cut(string(page), "\n| "+start)
		row, _, _ = strings.Cut(row, "\n")
		if !strings.HasSuffix(row, "| "+value+" |") {
			t.Errorf("the row %q does not end with %s", start+row, value)
		}
	}
}
