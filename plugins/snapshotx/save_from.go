package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// saveFrom writes a snapshot file, or a state from an archive, to a new file.
func (o *SaveOptions) saveFrom(ctx context.Context) error {
	if o.File != stdout {
		if err := o.target(0).Check(); err != nil {
			return err
		}
	}

	reporter := o.Reporter(o.streams)
	defer reporter.Finish()
	if url, moment, ok := archivecmd.Named(o.From.Path); ok {
		return o.saveArchived(ctx, url, moment, reporter)
	}

	name := (&Input{File: o.From.Path}).name()
	from := source{name: name, write: func(w *scratch.File) error { return o.copyFile(ctx, name, w, reporter) }}
	if o.From.Path != stdin {
		var err error
		if o.From.Path, err = o.Archives.File(ctx, o.From.Path); err != nil { // a pipe
			return err
		}
		if from.size, _, err = savefile.Measure(o.From.Path); err != nil {
			return err
		}
	}

	saved, err := o.create(ctx, from, reporter)
	if err != nil {
		return err
	}
	if o.File == stdout {
		return nil // standard output has the snapshot, so no result is printed
	}

	result := saved.result(name)
	result.JSON = savedCopyJSON{saved, saved.Revision, o.From.Path}
	return printDone(o.Options, o.streams, "saved "+o.File, result)
}

// savedCopyJSON is the output of save --from FILE -w json.
type savedCopyJSON struct {
	savedFile
	Revision int64  `json:"revision"`
	From     string `json:"from"`
}

// copyFile copies the snapshot file of --from, and checks the SHA-256 of the copy. name is the name of the snapshot
// in messages.
func (o *SaveOptions) copyFile(ctx context.Context, name string, w *scratch.File, p *output.Progress) error {
	in, err := o.openFrom(ctx)
	if err != nil {
		return err
	}
	defer in.Close()

	if err := w.Begin(wrapping.StatedSize(in.Reader)); err != nil {
		return err
	}
	p.Start("copying", in.Size)
	if _, err := io.Copy(w, io.TeeReader(snapshot.Interruptible(ctx, in), counter{p})); err != nil {
		return err
	}
	p.Finish()

	f, err := snapshot.OpenAs(name, w.Part())
	if err != nil {
		return err
	}
	defer f.Close()
	sum, state, err := f.Digest(ctx)
	if err != nil {
		return err
	}
	if state == snapshot.TrailerMatched {
		return nil
	}

	if !o.From.SkipHashCheck {
		return output.WithHint(f.TrailerError(sum, state), "use another snapshot; if only its SHA-256 is wrong or missing, add: --skip-hash-check")
	}

	fmt.Fprintf(o.streams.ErrOut, "warning: %s has no correct SHA-256. The new file has one, but it does not show whether bits had changed before.\n", output.Clean(name))
	if note := evidence.LeftInLog(o.From.Path); note != "" {
		fmt.Fprintf(o.streams.ErrOut, "warning: %s\n", output.Clean(note))
	}
	return f.CheckStructure(ctx, p)
}

func (o *SaveOptions) openFrom(ctx context.Context) (snapshot.Stream, error) {
	if o.From.Path == stdin {
		return snapshot.NewStream(snapshot.Interruptible(ctx, o.streams.In))
	}
	return snapshot.OpenStream(o.From.Path)
}

// counter reports the bytes that are written to it as progress.
type counter struct{ *output.Progress }

func (c counter) Write(b []byte) (int, error) {
	c.Add(int64(len(b)))
	return len(b), nil
}

// saveArchived writes a state from an archive.
func (o *SaveOptions) saveArchived(ctx context.Context, url, text string, reporter *output.Progress) error {
	moment, err := archivecmd.Moment(text)
	if err != nil {
		return err
	}

	a, err := o.Archives.Open(ctx, url)
	if err != nil {
		return err
	}
	a.Sure = text != ""

	past, err := a.Recall(ctx, moment, reporter)
	if err != nil {
		return err
	}
	defer past.Close()
	reporter.Finish()
	if err := past.Findings(url).Check(soundness.Restore); err != nil {
		return err
	}
	archivecmd.Warn(o.streams.ErrOut, past, moment)

	from := source{name: url, write: func(w *scratch.File) error { return past.Make(ctx, w, w.OS()) }}
	if o.raises() && past.State.Highest > past.State.Revision {
		from.seen = []revision.Evidence{{Source: "the archive", Revision: past.State.Highest}}
	}

	saved, err := o.create(ctx, from, reporter)
	if err != nil {
		return err
	}
	if o.File == stdout {
		return nil // standard output has the snapshot, so no result is printed
	}
	return printDone(o.Options, o.streams, "saved "+o.File, archivedResult(saved, url, past.State))
}

// savedArchiveJSON is the output of save --from URL -w json.
type savedArchiveJSON struct {
	savedFile
	From string `json:"from"`
	archive.State
}

func archivedResult(saved savedFile, url string, s archive.State) output.Result {
	result := saved.result(fmt.Sprintf("%s: %s", url, s), output.Field{Name: "Time", Column: "time", Value: s.Time.Format(time.RFC3339)})
	of := s
	of.Revision = saved.Revision // which can be higher
	result.JSON = savedArchiveJSON{saved, url, of}
	if s.Highest > saved.Revision { // the file does not contain this revision
		result.Simple += fmt.Sprintf("\nThe cluster has reached revision %[1]d since then. To restore the file with a higher revision than that, add:\n  --seen-revision %[1]d", s.Highest)
	}
	return result
}

// source is a snapshot that create saves.
type source struct {
	name   string
	member uint64                    // ID of the member that it comes from; 0: not known
	size   int64                     // its least size in bytes; 0: not known
	seen   []revision.Evidence       // known revisions of its cluster
	write  func(*scratch.File) error // writes its database to an empty file
}

func (o *SaveOptions) raises() bool {
	return chooses(o.BumpRevision.bump().Mode) || o.BumpRevision.By > 0
}

// create writes a snapshot to FILE, raises its revision if the flags say so, and writes its SHA-256.
func (o *SaveOptions) create(ctx context.Context, from source, p *output.Progress) (savedFile, error) {
	defer p.Finish() // so that the result is printed below it
	if o.File == stdout {
		return savedFile{}, o.createOnStdout(ctx, from, p)
	}

	file, err := o.target(from.member).Create()
	if err != nil {
		return savedFile{}, err
	}
	defer file.Discard()
	if err := file.Begin(from.size); err != nil {
		return savedFile{}, err
	}

	sum, err := o.fill(ctx, file.Draft(), from, p)
	if err != nil {
		return savedFile{}, file.Explain(err)
	}

	written, err := file.Commit(ctx)
	if err != nil {
		return savedFile{}, err
	}
	return newSavedFile(o.File, sum, written.Status), nil
}

// createOnStdout needs a temporary file, because the database changes while it is written.
func (o *SaveOptions) createOnStdout(ctx context.Context, from source, p *output.Progress) error {
	db, err := savefile.InTempDir()
	if err != nil {
		return err
	}
	defer db.Discard()

	_, err = o.fill(ctx, db, from, p)
	if errors.Is(err, durable.ErrNoSpace) || errors.Is(err, restore.ErrSpace) {
		return output.WithHint(err, "set TMPDIR to a directory with enough space for the whole snapshot")
	}
	if err != nil {
		return err
	}

	in, err := os.Open(db.Part())
	if err != nil {
		return err
	}
	defer in.Close()
	_, err = io.Copy(o.streams.Out, snapshot.Interruptible(ctx, in))
	return err
}

// checkCopy returns an error if a restore would refuse the database that --from has given. Its hash is already checked.
func (o *SaveOptions) checkCopy(name string, db *scratch.File) error {
	f, err := snapshot.OpenAs(name, db.Part())
	if err != nil {
		return err
	}
	defer f.Close()
	facts, err := f.Facts()
	if err != nil {
		return err
	}

	state := soundness.State{Name: name, Alarms: facts.Alarms, AllowCorrupt: o.From.AllowCorrupt}
	return output.WithHint(state.Check(soundness.Restore), "%s, add: --%s", soundness.AlarmAdvice, soundness.AllowFlag)
}

// fill writes the complete snapshot to db, and returns the SHA-256 of its database.
func (o *SaveOptions) fill(ctx context.Context, db *scratch.File, from source, p *output.Progress) (string, error) {
	if err := from.write(db); err != nil {
		return "", db.Explain(err)
	}

	if o.From.Path != "" {
		if err := o.checkCopy(from.name, db); err != nil {
			return "", err
		}
	}

	bump := o.BumpRevision.bump()
	made, raised, err := restore.Raise(ctx, db.OS(), restore.Config{
		Path: from.name, Bump: bump, MarkCompacted: o.raises(), Seen: from.seen, Member: from.member, AllowCorrupt: o.From.AllowCorrupt,
	})
	if err == nil && made.Locked {
		fmt.Fprintln(o.streams.ErrOut, "note: the lock of an unfinished restore is not copied: authentication is disabled, and the user root is removed")
	}
	if err != nil {
		return "", db.Explain(err)
	}

	p.Finish() // so that the warning is printed below it
	if digitsNeedDecision(bump.Mode, made, raised.Proof) {
		printWarning(o.streams, digitsWarning(bump.Mode, made.Kubernetes, raised.Proof))
	}
	return made.SHA256, nil
}
