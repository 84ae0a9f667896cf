package savefile

import (
	"context"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Copy saves the snapshot at path, which may be compressed.
func (t Target) Copy(ctx context.Context, path string) (Result, error) {
	size, compressed, err := measure(path)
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
	if err := copyFile(ctx, out, path); err != nil {
		return Result{}, err
	}
	result, err := w.Commit(ctx)
	if unpacked != nil {
		result.Converted = unpacked.digest()
	}
	return result, err
}

// Move is like Copy, but may rename or remove the snapshot. It must be in a private directory on the target's file system.
func (t Target) Move(ctx context.Context, path string) (Result, error) {
	_, compressed, err := measure(path)
	if err != nil {
		return Result{}, err
	}
	if compressed {
		return t.Copy(ctx, path)
	}
	if err := t.Check(); err != nil {
		return Result{}, err
	}
	plain, _, err := newfile.Continue(t.Path, path)
	if err != nil {
		return Result{}, err
	}
	w, err := t.newWriter(plain)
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
	return result, w.publish(ctx)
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

// measure returns the size of the snapshot at path in bytes, or 0 if it is compressed.
func measure(path string) (size int64, compressed bool, err error) {
	in, err := snapshot.OpenStream(path)
	if err != nil {
		return 0, false, err
	}
	defer in.Close()
	return max(in.Size, 0), in.Size < 0, nil
}
