// Package buckettest contains the tests that every kind of bucket must pass. Each of them needs an empty bucket.
package buckettest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Put stores an object.
func Put(t *testing.T, b bucket.Bucket, name, content string) {
	t.Helper()
	if err := b.Put(t.Context(), name, strings.NewReader(content), int64(len(content))); !Stored(err) {
		t.Fatalf("put %s: %v", name, err)
	}
}

// Stored reports whether the object with this content exists after a Put that returned err. An earlier try may
// have stored it, if its response was lost.
func Stored(err error) bool {
	return err == nil || errors.Is(err, bucket.ErrExists) && !errors.Is(err, bucket.ErrDiffers)
}

// Read returns the content of an object.
func Read(t *testing.T, b bucket.Bucket, name string) string {
	t.Helper()
	body, err := b.Get(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	if err != nil {
		t.Fatalf("read %s: %v", name, err)
	}
	return string(text)
}

// List returns the names in a folder.
func List(t *testing.T, b bucket.Bucket, folder, after string) (names []string) {
	t.Helper()
	for e, err := range b.List(t.Context(), folder, after) {
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, e.Name)
	}
	return names
}

// Conformance checks what archives rely on.
func Conformance(t *testing.T, b bucket.Bucket) {
	if names := List(t, b, "", ""); names != nil {
		t.Errorf("an empty bucket lists %q", names)
	}
	if _, err := b.Get(t.Context(), "line/none"); !errors.Is(err, bucket.ErrNotFound) {
		t.Errorf("get a missing object: %v", err)
	}
	for _, name := range []string{"line/b/2", "line/b/1", "line/b-", "line/a", "other/x"} {
		Put(t, b, name, "content of "+name)
	}
	for content, differs := range map[string]bool{"x": true, "content of line/b": true, "content of line/a": false} {
		err := b.Put(t.Context(), "line/a", strings.NewReader(content), int64(len(content)))
		if !errors.Is(err, bucket.ErrExists) || errors.Is(err, bucket.ErrDiffers) != differs {
			t.Errorf("put %q over another object: %v", content, err)
		}
	}
	if text := Read(t, b, "line/a"); text != "content of line/a" {
		t.Errorf("got %q", text)
	}
	for _, c := range []struct {
		folder, after string
		want          []string
	}{
		{"", "", []string{"line/", "other/"}},
		{"line/", "", []string{"line/a", "line/b-", "line/b/"}},
		{"line/b/", "", []string{"line/b/1", "line/b/2"}},
		{"line/b/", "line/b/1", []string{"line/b/2"}},
		{"none/", "", nil},
	} {
		if got := List(t, b, c.folder, c.after); !slices.Equal(got, c.want) {
			t.Errorf("list %q after %q: %q, want %q", c.folder, c.after, got, c.want)
		}
	}
	for e, err := range b.List(t.Context(), "line/", "") {
		if err != nil || !e.Folder() && (e.Size != int64(len("content of "+e.Name)) || time.Since(e.Written).Abs() > time.Hour) {
			t.Errorf("%+v, %v", e, err)
		}
	}
	for range 2 { // the second time the object does not exist
		if err := b.Delete(t.Context(), "other/x"); err != nil {
			t.Errorf("delete: %v", err)
		}
	}
	if got := List(t, b, "other/", ""); got != nil {
		t.Errorf("after the delete: %q", got)
	}
}

// Large stores an object that is uploaded in parts.
func Large(t *testing.T, b bucket.Bucket) {
	large := bytes.Repeat([]byte("0123456789abcdef"), 33<<20/16)
	Put(t, b, "large", string(large))
	if got := Read(t, b, "large"); got != string(large) {
		t.Errorf("read %d of %d bytes", len(got), len(large))
	}
	err := b.Put(t.Context(), "large", bytes.NewReader(large[1:]), int64(len(large)-1))
	if !errors.Is(err, bucket.ErrDiffers) {
		t.Errorf("put other content over it: %v", err)
	}
}

// OneOfSeveral writes the same name several times simultaneously. One call succeeds, and the others return
// ErrExists.
func OneOfSeveral(t *testing.T, b bucket.Bucket) {
	const writers = 4
	var writing sync.WaitGroup
	errs := make([]error, writers)
	for i := range writers {
		writing.Go(func() {
			text := fmt.Sprint("writer ", i)
			errs[i] = b.Put(t.Context(), "next", strings.NewReader(text), int64(len(text)))
		})
	}
	writing.Wait()
	content := Read(t, b, "next")
	for i, err := range errs {
		if won := content == fmt.Sprint("writer ", i); won != Stored(err) || !won && !errors.Is(err, bucket.ErrExists) {
			t.Errorf("writer %d got %v, and %q was stored", i, err, content)
		}
	}
}
