package savefile

import (
	"context"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Writer receives an uncompressed snapshot, either through Write or through Draft.
type Writer struct {
	target   Target
	plain    *scratch.File // becomes the target, unless that is compressed
	packed   *packedFile   // nil: the target is not compressed
	streamed bool          // Write has passed the snapshot to packed
	keys     *census       // of the complete snapshot; nil: it replaces no file
}

// Create begins the file. The caller must call Discard in the end.
func (t Target) Create() (*Writer, error) {
	if err := t.Check(); err != nil {
		return nil, err
	}
	plain, err := t.createPlain()
	if err != nil {
		return nil, err
	}
	return t.newWriter(plain)
}

// createPlain creates the uncompressed file. It only needs a name if it becomes the target.
func (t Target) createPlain() (*scratch.File, error) {
	if t.Compressed() {
		return scratch.NewFile(t.Path)
	}
	file, err := durable.Create(t.Path)
	if err != nil {
		return nil, err
	}
	return &scratch.File{NewFile: file}, nil
}

// newWriter takes ownership of plain.
func (t Target) newWriter(plain *scratch.File) (w *Writer, err error) {
	w = &Writer{target: t, plain: plain}
	if !t.Compressed() {
		return w, nil
	}
	if w.packed, err = t.createPacked(); err != nil {
		plain.Discard()
		return nil, err
	}
	return w, nil
}

// Begin returns an error if there is no room for a snapshot of size bytes; 0 means that the size is unknown. Begin is
// optional, and precedes Write and Draft. It may move the uncompressed copy of a compressed file to TMPDIR.
func (w *Writer) Begin(size int64) error {
	if w.packed != nil {
		if other := w.target.inTempDir(size); other != nil {
			w.plain.Discard()
			w.plain = other
		}
	}
	return w.Explain(w.plain.Begin(size))
}

// Explain adds a hint to an error of the uncompressed file, if its disk is full.
func (w *Writer) Explain(err error) error { return w.target.Explain(w.plain.Explain(err)) }

// Write appends to the snapshot, and compresses it while it arrives.
func (w *Writer) Write(b []byte) (int, error) {
	if w.packed == nil {
		return w.plain.Write(b)
	}
	w.streamed = true
	if n, err := w.plain.OS().Write(b); err != nil { // OS, because this copy need not be synced
		return n, w.Explain(err)
	}
	return w.packed.encoder.Write(b)
}

// Draft returns the uncompressed file, for a caller that changes what it has written. Commit then compresses it.
func (w *Writer) Draft() *scratch.File { return w.plain }

// Commit checks the snapshot, and gives the file its name. It may return ErrKept.
func (w *Writer) Commit(ctx context.Context) (Result, error) {
	result, err := w.complete(ctx)
	if err != nil {
		return Result{}, err
	}
	return result, w.publish(ctx, result.Status)
}

// Discard removes the temporary files.
func (w *Writer) Discard() {
	w.plain.Discard()
	if w.packed != nil {
		w.packed.discard()
	}
}

// complete reads the database, while the file is compressed and synced.
func (w *Writer) complete(ctx context.Context) (Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	flushed := make(chan error, 1)
	go func() { flushed <- w.flush(ctx) }()

	status, err := w.inspect(ctx)
	if err != nil {
		cancel()
	}
	flushErr := <-flushed
	if err != nil {
		return Result{}, err
	}
	if flushErr != nil {
		return Result{}, flushErr
	}

	result := Result{Status: status}
	if w.packed != nil && w.packed.written != nil {
		result.Converted = w.packed.written.digest()
	}
	return result, nil
}

func (w *Writer) flush(ctx context.Context) error {
	if w.packed == nil {
		return w.plain.Sync()
	}
	if !w.streamed {
		if err := copyFile(ctx, w.packed.encoder, w.plain.Part()); err != nil {
			return err
		}
	}
	return w.packed.finish()
}

func (w *Writer) inspect(ctx context.Context) (*snapshot.Status, error) {
	file, err := snapshot.OpenAs("the new "+w.target.Path, w.plain.Part())
	if err != nil {
		return nil, err
	}
	defer file.Close()

	verify := w.target.replaces()
	status, err := file.ReadStatus(ctx, snapshot.StatusOptions{Digest: verify})
	if err != nil {
		return nil, err
	}
	if verify && status.Trailer != snapshot.TrailerMatched {
		return nil, hint.New(file.TrailerError(status.SHA256, status.Trailer), "only a verified snapshot replaces a file: give another name")
	}
	if verify {
		w.keys, err = takeCensus(ctx, file)
	}
	return status, err
}

// publish gives the file its name. If the file with that name must be kept, the new one gets the second name.
func (w *Writer) publish(ctx context.Context, saved *snapshot.Status) error {
	file := w.plain.NewFile
	if w.packed != nil {
		file = w.packed.file
		w.plain.Discard() // the old file may need this space to be unpacked
	}

	why := w.target.reasonToKeep(ctx, saved, w.keys)
	if err := ctx.Err(); err != nil { // after this, the file exists
		return err
	}
	if why != nil {
		return w.target.publishBeside(ctx, file, why)
	}
	return suggestForce(file.Publish(w.target.mayReplace())) // the file may no longer be empty
}

// copyFile writes the snapshot at path to out, uncompressed.
func copyFile(ctx context.Context, out io.Writer, path string) error {
	in, err := snapshot.OpenStream(path)
	if err != nil {
		return err
	}
	defer in.Close()
	_, err = io.Copy(out, task.Reader(ctx, in))
	return err
}
