package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Verdict is the result of Verify for a base and the changes after it. Err is ErrForged or ErrGap if data is
// damaged or missing, and ErrKey if it is not encrypted for the key. After any other error, the data may be
// intact.
type Verdict struct {
	Line     string `json:"line"`
	Base     string `json:"base"` // empty if the result is about objects that are missing
	From     int64  `json:"from"`
	To       int64  `json:"to"`               // the last revision that could be rebuilt
	HashKV   uint32 `json:"hashKV"`           // hash at the compared revision
	Compared int64  `json:"comparedRevision"` // revision at which HashKV was compared with a snapshot, usually of another member
	Err      error  `json:"-"`
	Content  string `json:"-"` // identifies the objects that were verified
}

// Verify rebuilds everything, and calls report with the result for each base when it is done (A4). It
// compares the state after the last change with the next base, which was taken from another member: the
// chain value and the hash that etcd computes must be equal. If no base follows, it compares the snapshot
// with its own description. A missing day, snapshot or timeline has a Verdict without a Base, unless prune has
// recorded it.
func (a *Archive) Verify(ctx context.Context, p Progress, report func(Verdict)) error {
	return a.VerifyRest(ctx, nil, p, report)
}

// VerifyRest is Verify after an interruption. done has earlier results without an error, by their Content. It reports
// them again for the folders that have not changed.
func (a *Archive) VerifyRest(ctx context.Context, done map[string]Verdict, p Progress, report func(Verdict)) error {
	lines, err := a.lister().withEmptied().lines(ctx, lister.recent)
	if err != nil {
		return err
	}

	// Check the key first, because with a wrong one all objects would look damaged.
	newest := lines[len(lines)-1]
	if _, err := a.ReadBase(ctx, newest.Bases[len(newest.Bases)-1]); err != nil {
		return err
	}
	if a.Key.Encrypts() && !a.Key.Reads() {
		return writesOnly()
	}

	var size int64
	for _, f := range basesOf(lines) {
		size += f.Size
	}
	v := &verifier{Archive: a, done: done, progress: onlyBytes{orSilent(p)}, report: report}
	v.progress.Progress.Start("verifying the archive", size)
	defer v.progress.Progress.Finish()

	for _, l := range lines {
		if err := v.line(ctx, l); err != nil {
			return err
		}
	}
	return v.timelines(ctx, lines)
}

// onlyBytes counts the bytes of several tasks as those of one.
type onlyBytes struct{ Progress }

func (onlyBytes) Start(string, int64) {}
func (onlyBytes) Finish()             {}

type verifier struct {
	*Archive
	done     map[string]Verdict
	progress onlyBytes
	report   func(Verdict)
}

// line verifies the folders of a timeline, one at a time.
func (v *verifier) line(ctx context.Context, l *Line) error {
	var at int64 // the last revision of the folders so far
	for i, f := range l.Bases {
		var next *Folder
		if i+1 < len(l.Bases) {
			next = l.Bases[i+1]
		}

		verdicts, err := v.folder(ctx, l, at, f, next)
		if err == nil && slices.ContainsFunc(verdicts, func(v Verdict) bool { return v.Err != nil }) {
			verdicts, err = v.again(ctx, l, at, f, next, verdicts)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return err
		}

		for _, verdict := range verdicts {
			v.report(verdict)
		}

		if f.complete() {
			at = max(at, f.Revision)
			for _, p := range f.Changes {
				at = max(at, p.To)
			}
		}
		f.Changes = nil
		v.release(f)
	}

	for _, f := range l.missingSnapshots() {
		v.report(Verdict{Line: l.Name, From: f.Revision, To: f.Revision, Err: errKept(f)})
	}
	return nil
}

// again repeats the result for a folder, unless prune has deleted something since it was listed.
func (v *verifier) again(ctx context.Context, l *Line, at int64, f, next *Folder, found []Verdict) ([]Verdict, error) {
	before := l.prunings
	if v.readRecords(ctx, l, true) != nil { // without the records, the first result counts
		return found, nil
	}
	_, pruned := l.prunings[f.Name]
	if !pruned && maps.Equal(before, l.prunings) {
		return found, nil
	}

	f.listed = onlyName
	return v.folder(ctx, l, at, f, next)
}

// folder verifies a folder, and that it continues the changes up to revision at.
func (v *verifier) folder(ctx context.Context, l *Line, at int64, f, next *Folder) (verdicts []Verdict, err error) {
	if err := v.listWhole(ctx, f); err != nil {
		return nil, err
	}
	removed := l.deleted(f) && f.snapshot == 0
	if !f.complete() || removed {
		return nil, nil
	}

	if b, err := v.ReadBase(ctx, f); err == nil { // otherwise verify reports why
		f.lineage = b.lineage()
		f.described = &b
		last := f.begin() - 1
		if last <= at { // only the times of the changes are lost
			last = f.Revision
		}
		if at > 0 && l.lostBefore(at, f) {
			verdicts = append(verdicts, Verdict{Line: l.Name, From: at + 1, To: last, Err: l.errHole(at, f)})
		}
	}

	if _, pruned := l.prunings[f.Name]; pruned {
		next = nil // prune may be deleting it
	}
	content := f.content(next)
	verdict, done := v.done[content]
	if done {
		v.progress.Add(f.Size)
	} else {
		verdict = v.verify(ctx, f, next, v.progress)
	}

	if errors.Is(verdict.Err, ErrKey) && !v.Key.Encrypts() { // the newest description has shown that no key is needed
		verdict.Err = fmt.Errorf("%w: the HMAC of one of its objects, or of the next description, is wrong", ErrForged)
	}
	verdict.Content = content
	return append(verdicts, verdict), nil
}

// errHole describes the loss of the changes between revision at and a base.
func (l *Line) errHole(at int64, f *Folder) error {
	for _, broken := range l.Unfinished {
		if len(broken.Changes) > 0 && broken.Revision <= at && broken.Name < f.Name && broken.Changes[len(broken.Changes)-1].To > at {
			return fmt.Errorf("%w: %s is missing", ErrGap, broken.path(baseName))
		}
	}
	return fmt.Errorf("%w: the changes before the snapshot of %s are missing, and prune has no record of them", ErrGap, formatTime(f.Taken))
}

// content identifies the objects of a folder as the store lists them, and the base with which they are compared.
func (f *Folder) content(next *Folder) string {
	h := sha256.New()
	fmt.Fprintln(h, f.path(""), f.Size, f.snapshotWritten.UnixNano(), f.baseWritten.UnixNano(), cmp.Or(next, f).Name)
	for _, p := range f.Changes {
		fmt.Fprintln(h, p.Name, p.Size, p.written.UnixNano())
	}
	return hex.EncodeToString(h.Sum(nil))
}

// timelines reports the timelines that another one names, and of which no object is left. It also reports missing links.
func (v *verifier) timelines(ctx context.Context, lines []*Line) error {
	if v.Line != "" {
		return nil
	}

	open := where(lines, (*Line).isOpen)
	for _, l := range open[:max(0, len(open)-1)] {
		_, _, _, end := l.Ends()
		v.report(Verdict{Line: l.Name, From: end, To: end, Err: errNoLink(l)})
	}

	names, err := listNames(ctx, v.Bucket, "")
	if err != nil {
		return err
	}

	for _, l := range lines {
		next, err := v.readNext(ctx, &Origin{Line: l.Name})
		if err != nil && !isDamage(err) {
			return err
		}
		if err != nil || slices.Contains(names, next.Line+"/") {
			continue
		}
		err = fmt.Errorf("%w: the timeline %s, which follows %s, is missing", ErrGap, next.Line, l.Name)
		v.report(Verdict{Line: next.Line, From: next.At.Revision, To: next.At.Revision, Err: err})
	}
	return nil
}

func (a *Archive) verify(ctx context.Context, f, next *Folder, p Progress) Verdict {
	v := Verdict{Line: f.Line, Base: f.Name, From: f.Revision}
	v.Err = withTempFile(f.Name, func(file *os.File) error {
		var reached Link // chain value of the changes at the revision of the next base
		base, err := a.ReadBase(ctx, f)
		if err != nil {
			return err
		}
		v.To = base.At.Revision

		past, err := a.recall(ctx, f, base, Moment{}, p, true, func(l Link) {
			v.To = l.Revision
			if next != nil && l.Revision == next.Revision {
				reached = l
			}
		})
		if err != nil {
			return err
		}
		defer past.Close()

		if err := past.Make(ctx, file, file); err != nil {
			return err
		}

		if next != nil && next.Revision <= v.To {
			if base, err = a.ReadBase(ctx, next); err != nil {
				return err
			}
		}
		v.Compared = base.At.Revision
		if reached != (Link{}) && reached != base.At {
			return fmt.Errorf("%w: the changes lead to a different state than the next base", ErrForged)
		}

		v.HashKV, err = hashAt(ctx, file.Name(), base)
		err = asForged(err)
		if err == nil && v.HashKV != base.HashKV {
			err = fmt.Errorf("%w: revision %d has hash %x, but a member had %x", ErrForged, base.At.Revision, v.HashKV, base.HashKV)
		}
		return err
	})
	return v
}

// hashAt returns the hash of a database at the revision of b, as if etcd had compacted at b.Compacted.
func hashAt(ctx context.Context, file string, b Base) (uint32, error) {
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	if err != nil {
		return 0, fmt.Errorf("open %s: %w", file, err)
	}

	err = db.Update(func(tx *bbolt.Tx) error {
		if b.Compacted <= 1 { // it was never compacted
			return nil
		}
		return tx.Bucket([]byte(schema.MetaBucket)).Put([]byte(schema.ScheduledCompactKey), schema.Revision{Main: b.Compacted}.Key())
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return 0, err
	}

	s, err := snapshot.OpenContext(ctx, file)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	h, err := s.HashKV(ctx, b.At.Revision, nil)
	return h.Hash, err
}

// withTempFile calls use with a temporary file. name describes its content in errors.
func withTempFile(name string, use func(*os.File) error) error {
	var tmp *os.File
	dir, err := scratch.New("")
	if err == nil {
		defer dir.Discard()
		tmp, err = os.CreateTemp(dir.Path, "*.db")
	}
	if err != nil {
		return hint.New(fmt.Errorf("create a temporary file for %s: %w", name, err), "set TMPDIR to a directory that you may write to")
	}
	defer os.Remove(tmp.Name()) // also works if no directory can be opened any more
	defer tmp.Close()
	return durable.NoRoom(use(tmp))
}
