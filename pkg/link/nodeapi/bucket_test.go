package nodeapi_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// serving returns the command of a node with an empty directory.
func serving(t *testing.T) nodeapi.BucketCommand {
	t.Helper()
	dir, err := bucket.Open(t.Context(), t.TempDir(), bucket.S3Options{})
	kit.Must(t, err)
	return func(ctx context.Context, in io.Reader, out io.Writer) error {
		return nodeapi.ServeBucket(ctx, dir, in, out)
	}
}

func open(t *testing.T, command nodeapi.BucketCommand) *nodeapi.Bucket {
	t.Helper()
	b := nodeapi.NewBucket("cp1:/backups", "cp1", command)
	t.Cleanup(b.Close)
	return b
}

// roundTrip stores an object of a size, and checks that it is read unchanged.
func roundTrip(t *testing.T, b bucket.Bucket, size int) {
	t.Helper()
	name := fmt.Sprintf("line/%d", size)
	want := make([]byte, size)
	_, err := rand.NewChaCha8([32]byte{}).Read(want)
	kit.Must(t, err, b.Put(t.Context(), name, bytes.NewReader(want), int64(size)))

	object, err := b.Get(t.Context(), name)
	kit.Must(t, err)
	got, err := io.ReadAll(object)
	kit.Must(t, err, object.Close())
	if !bytes.Equal(got, want) {
		t.Errorf("%s is read as %d other bytes", name, len(got))
	}
}

func TestObjects(t *testing.T) {
	t.Parallel()
	b := open(t, serving(t))
	for _, size := range []int{0, 1, 4 << 20, 4<<20 + 1} {
		roundTrip(t, b, size)
	}
	kit.Must(t, b.Delete(t.Context(), "line/4194304"))

	var listed []string
	for e, err := range b.List(t.Context(), "line/", "line/0") {
		kit.Must(t, err)
		listed = append(listed, fmt.Sprint(e.Name, " ", e.Size))
	}
	if got := strings.Join(listed, ", "); got != "line/1 1, line/4194305 4194305" {
		t.Error(got)
	}
}

func TestErrors(t *testing.T) {
	t.Parallel()
	b := open(t, serving(t))
	roundTrip(t, b, 1)

	if _, err := b.Get(t.Context(), "line/none"); !errors.Is(err, bucket.ErrNotFound) {
		t.Errorf("a missing object: %v", err)
	}
	if err := b.Put(t.Context(), "line/1", strings.NewReader("ab"), 2); !errors.Is(err, bucket.ErrExists) || !errors.Is(err, bucket.ErrDiffers) {
		t.Errorf("an existing object: %v", err)
	}
	if err := b.Put(t.Context(), "../outside", strings.NewReader("a"), 1); err == nil {
		t.Error("an object was stored outside the directory")
	}
}

// cutWriter fails after some bytes, like a link that drops.
type cutWriter struct {
	io.Writer
	left int
}

func (w *cutWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p[:min(len(p), w.left)])
	if w.left -= n; n < len(p) {
		return n, transport.ErrConnection
	}
	return n, err
}

// TestDrop cuts an answer in the middle of an object.
func TestDrop(t *testing.T) {
	t.Parallel()
	serve := serving(t)
	var started atomic.Int32
	b := open(t, func(ctx context.Context, in io.Reader, out io.Writer) error {
		if started.Add(1) <= 2 {
			out = &cutWriter{out, 100}
		}
		return serve(ctx, in, out)
	})

	roundTrip(t, b, 1000)
	if started.Load() != 3 {
		t.Errorf("%d commands were started, want one for Put and two for Get", started.Load())
	}
}

// TestFailingNode checks that a request ends with the error of the command, and when its context ends.
func TestFailingNode(t *testing.T) {
	t.Parallel()
	missing := errors.New("no such directory")
	b := open(t, func(context.Context, io.Reader, io.Writer) error { return missing })
	if _, err := b.Get(t.Context(), "a"); !errors.Is(err, missing) {
		t.Errorf("a command that fails: %v", err)
	}

	ctx, interrupt := context.WithCancel(t.Context())
	b = open(t, func(running context.Context, _ io.Reader, _ io.Writer) error {
		interrupt()
		<-running.Done()
		return running.Err()
	})
	if _, err := b.Get(ctx, "a"); !errors.Is(err, context.Canceled) {
		t.Errorf("a command that hangs: %v", err)
	}
}
