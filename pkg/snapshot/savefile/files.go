package savefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Copy saves the snapshot at path, which may be compressed. sum is the SHA-256 of that whole file, in hexadecimal. If the
// copied bytes have another one, Copy returns snapshot.ErrChanged, and saves nothing.
func (t Target) Copy(ctx context.Context, path, sum string) (Result, error) {
	return t.save(ctx, path, func(out io.Writer) error { return copyChecked(ctx, out, path, sum) })
}

// copyChecked is like copyFile, but also checks that the file has the SHA-256 sum.
func copyChecked(ctx context.Context, out io.Writer, path, sum string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	read := newDigester()
	source := io.TeeReader(task.Reader(ctx, file), read)
	failed := unpack(out, source)
	if failed != nil && !errors.Is(failed, snapshot.ErrCorrupt) { // a changed byte can also make the decoder fail
		return failed
	}
	if _, err := io.Copy(io.Discard, source); err != nil {
		return err
	}

	if got := read.digest().SHA256; got != sum {
		err := fmt.Errorf("%w: the temporary copy %s has the SHA-256 %s instead of %s", snapshot.ErrChanged, path, got, sum)
		return hint.New(err, "nothing was saved or replaced; check the disk and memory of the node: dmesg")
	}
	return failed
}

// unpack writes the snapshot in source to out, uncompressed.
func unpack(out io.Writer, source io.Reader) error {
	in, err := snapshot.Decompress(source)
	if err != nil {
		return err
	}
	defer in.Close()
	_, err = io.Copy(out, in)
	return err
}

// save saves the snapshot at path, whose uncompressed content write sends to its argument.
func (t Target) save(ctx context.Context, path string, write func(io.Writer) error) (Result, error) {
	size, compressed, err := Measure(path)
	if err != nil {
		return Result{}, err
	}

	w, err := t.Create()
	if err != nil {
		return Result{}, err
	}
	defer w.Discard()
	if err := w.Begin(size); err != nil {
		return Result{}, err
	}

	var out io.Writer = w
	var unpacked *digester
	if compressed && !t.Compressed() && !t.NoDigest {
		unpacked = newDigester()
		out = io.MultiWriter(w, unpacked)
	}
	if err := write(out); err != nil {
		return Result{}, err
	}

	result, err := w.Commit(ctx)
	if unpacked != nil {
		result.Converted = unpacked.digest()
	}
	return result, err
}

// Move is like Copy for a snapshot that the caller has just checked, and may rename or remove it. It must be in a private
// directory in WorkDir.
func (t Target) Move(ctx context.Context, path string) (Result, error) {
	_, compressed, err := Measure(path)
	if err != nil {
		return Result{}, err
	}
	if compressed {
		return t.save(ctx, path, func(out io.Writer) error { return copyFile(ctx, out, path) })
	}

	if err := t.Check(); err != nil {
		return Result{}, err
	}

	plain, _, err := durable.Continue(t.Path, path)
	if err != nil {
		return Result{}, err
	}
	w, err := t.newWriter(&scratch.File{NewFile: plain})
	if err != nil {
		return Result{}, err
	}
	defer w.Discard()

	result, err := w.complete(ctx)
	if err != nil {
		return Result{}, err
	}
	if err := plain.OS().Close(); err != nil { // Windows does not rename the open file
		return Result{}, plain.Explain(err)
	}
	return result, w.publish(ctx, result.Status)
}

// Holds reports whether the target exists with the same snapshot as path, whatever their compression.
func (t Target) Holds(ctx context.Context, path string) bool {
	have := newDigester()
	if copyFile(ctx, have, t.Path) != nil {
		return false
	}
	want := newDigester()
	return copyFile(ctx, want, path) == nil && *have.digest() == *want.digest()
}

// Measure returns the size of the snapshot at path in bytes, or 0 if it is compressed.
func Measure(path string) (size int64, compressed bool, err error) {
	in, err := snapshot.OpenStream(path)
	if err != nil {
		return 0, false, err
	}
	defer in.Close()
	return max(in.Size, 0), in.Size < 0, nil
}
