package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// objectError is the error of reading a snapshot or a segment.
type objectError struct {
	error
	path string
}

func (e objectError) Unwrap() error { return e.error }

// noteFailed adds the object that err reports as damaged to failed, and reports whether it is new.
func noteFailed(failed map[string]error, err error) bool {
	var object objectError
	if !isDamage(err) || !errors.As(err, &object) || failed[object.path] != nil {
		return false
	}
	failed[object.path] = object.error
	return true
}

// withoutDamaged finds the state at the moment without the damaged objects, after once has failed with cause. A
// survey of a large archive reads few objects, so it is repeated with each one that turns out to be damaged.
func (r recaller) withoutDamaged(ctx context.Context, cause error) (*Past, error) {
	m := r.moment
	wantsNewest := m == Moment{}
	failed := map[string]error{}
	noteFailed(failed, cause)

	for {
		surveyed := *r.Archive
		surveyed.damaged = nil
		surveyed.failed = failed
		intact, err := surveyed.surveyAt(ctx, m)
		if err != nil {
			return nil, cause
		}
		if !wantsNewest && !slices.ContainsFunc(intact, func(l *Line) bool { return l.offers(m) }) {
			return nil, cause
		}

		newest := r.listed[len(r.listed)-1]
		left := intact[len(intact)-1]
		_, _, _, to := newest.Ends()
		_, _, _, end := left.Ends()
		newestIsIntact := left.Name == newest.Name && end >= to
		if !wantsNewest || newestIsIntact {
			again := recaller{finder{surveyed.listerAt(m), intact}, r.progress, r.history}
			if past, err := again.once(ctx); !noteFailed(failed, err) {
				return past, err
			}
			continue
		}

		if hint.Of(cause) != "" {
			return nil, cause
		}
		last := Moment{Revision: end}
		past, err := recaller{finder{surveyed.listerAt(last), []*Line{left}}, r.progress, false}.once(ctx)
		if err == nil {
			past.Close()
			return nil, hint.New(cause, "the last state that is intact is %s", hint.Path(r.momentURL(left.Name, last)))
		}
		if !noteFailed(failed, err) {
			return nil, cause
		}
	}
}

// roomFactor is how many times a compressed snapshot must fit into the directory for temporary files to be kept
// there. The database may be written to the same file system. With less room, a restore fetches its snapshot twice.
const roomFactor = 20

// checkSnapshot reads the snapshot completely, because Make cannot use another base once it has begun to write. It
// keeps a small snapshot in memory for Make, and a large one in a temporary file. Without room, Make fetches it again.
func (p *Past) checkSnapshot(ctx context.Context) error {
	size := p.base.Snapshot.Size
	check := func(out io.Writer) error {
		if err := p.archive.checkDigest(ctx, p.folder, p.base, out); err != nil {
			return objectError{err, p.folder.path(snapshotName)}
		}
		return nil
	}

	if size <= fewBytes && !p.archive.large {
		packed := bytes.NewBuffer(make([]byte, 0, size))
		err := check(packed)
		p.packed = bytes.NewReader(packed.Bytes())
		return err
	}

	p.progress.Start("checking the snapshot", size)
	defer p.progress.Finish()
	if durable.Spare(os.TempDir())/roomFactor < size {
		return check(progressWriter{p.progress})
	}

	file, err := namelessFile("etcd-archive-*.snapshot", "the snapshot")
	if err != nil {
		return err
	}
	p.packed = file
	return check(io.MultiWriter(durable.TemporaryWriter(file), progressWriter{p.progress}))
}

// progressWriter reports the number of bytes that are written to it.
type progressWriter struct{ Progress }

func (w progressWriter) Write(p []byte) (int, error) {
	w.Add(int64(len(p)))
	return len(p), nil
}
