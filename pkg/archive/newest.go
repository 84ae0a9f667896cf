package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
)

// CheckNewest is like [Archive.CheckRestore], but its time hardly grows with the archive, and it needs no key. lines is
// the result of Overview. If the newest state is large or cannot be rebuilt here, CheckNewest only reads descriptions and
// headers. These show neither an alarm, nor keys that were deleted after the last snapshot.
func (a *Archive) CheckNewest(ctx context.Context, url string, lines []*Line) error {
	newest, err := a.newestIntact(url, lines)
	if err != nil {
		return err
	}

	folder := newest.base(Moment{})
	if len(folder.Changes) <= fewSegments && folder.Size <= fewBytes && !a.large {
		if err := a.CheckRestore(ctx, url, nil); err == nil || IsVerdict(err) {
			return err
		}
	}

	reader, err := a.examiner(ctx, lines)
	if err != nil {
		return err
	}
	past, err := recaller{finder: finder{reader.lister(), lines}}.skim(ctx, folder)
	if err != nil {
		return err
	}
	defer past.Close()
	return past.Findings(url).Check(soundness.Restore)
}

// skim returns the newest state, which follows the base of a folder, without its changes. So it cannot be written.
func (r recaller) skim(ctx context.Context, folder *Folder) (*Past, error) {
	base, err := r.ReadBase(ctx, folder)
	if err != nil {
		return nil, err
	}

	past := &Past{content: content{folder: folder, base: base, at: base.At}, archive: r.Archive, checked: map[string]*Users{}, tally: newTally(&base)}
	past.State.Line = base.Line
	past.State.Revision, past.State.Until = folder.Reach()
	if err := r.noteNewer(ctx, past); err != nil {
		return nil, err
	}
	if counted := base.Keys != nil && past.State.Revision == base.At.Revision; counted {
		if err := r.checkLoss(ctx, past); err != nil {
			return nil, err
		}
	}
	return past, r.chooseUsers(ctx, past)
}

// newestIntact returns the newest timeline, or an error if the result of Overview shows that its end is lost.
func (a *Archive) newestIntact(url string, lines []*Line) (*Line, error) {
	open := where(lines, func(l *Line) bool { return !l.continued || a.Line != "" })
	switch {
	case len(open) == 0:
		last := lines[len(lines)-1]
		return nil, hintEnd(fmt.Errorf("%.0wthe timeline after %s has no intact snapshot", ErrForged, last.Name), url, last)
	case len(open) > 1:
		return nil, finder{a.lister(), lines}.ambiguous(open)
	}

	_, _, _, reach := open[0].Ends()
	highest := reach
	for _, f := range open[0].folders() {
		if f.status == baseDamaged {
			highest = max(highest, f.Revision)
		}
		for _, p := range slices.Concat(f.Changes, f.lost) {
			highest = max(highest, p.To)
		}
	}
	if highest > reach {
		return nil, hintEnd(fmt.Errorf("%.0wobjects after revision %d are missing or damaged, although the archive ends at revision %d", ErrGap, reach, highest), url, open[0])
	}
	return open[0], nil
}

// hintEnd adds to an error the argument for the last intact state of a timeline.
func hintEnd(err error, url string, l *Line) error {
	_, _, _, end := l.Ends()
	return hint.New(err, "the last state that is intact is %s", stateURL(url, l.Name, end))
}

// lossFolder contains an empty object for each time at which an archiver has missed stored objects.
const lossFolder = "losses/"

// NoteLoss records that an archiver has missed stored objects at a time.
func (a *Archive) NoteLoss(ctx context.Context, at time.Time) error {
	return putEmpty(ctx, a.Bucket, lossFolder+at.UTC().Format(timeFormat))
}

// LastLoss returns the last time that NoteLoss has recorded, or zero.
func (a *Archive) LastLoss(ctx context.Context) (time.Time, error) {
	return a.lastTimeIn(ctx, lossFolder, "")
}
