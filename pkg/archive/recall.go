package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// Recall finds the state at a moment. The result is as if etcd had been compacted at this revision. Recall
// reads all changes since the snapshot, and also the snapshot if the archive has more than one.
func (a *Archive) Recall(ctx context.Context, m Moment, p Progress) (*Past, error) {
	past, err := a.recallMoment(ctx, m, p, false)
	return past, a.hintReadable(ctx, err)
}

// RecallHistory is Recall with all revisions since the snapshot. At each of them, the database has the same
// hash as the cluster had.
func (a *Archive) RecallHistory(ctx context.Context, m Moment, p Progress) (*Past, error) {
	past, err := a.recallMoment(ctx, m, p, true)
	return past, a.hintReadable(ctx, err)
}

// Rebuild writes the state at a moment as a snapshot to out, which must be empty.
func (a *Archive) Rebuild(ctx context.Context, m Moment, out *os.File, p Progress) (State, error) {
	past, err := a.Recall(ctx, m, p)
	if err != nil {
		return State{}, err
	}
	defer past.Close()
	return past.State, past.Write(ctx, out)
}

// recaller finds the state at a moment in the folders that were listed.
type recaller struct {
	finder
	progress Progress
	history  bool // as for RecallHistory
}

// recallMoment finds the state at a moment. If an object is damaged, others may lead to the same state.
func (a *Archive) recallMoment(ctx context.Context, m Moment, p Progress, history bool) (*Past, error) {
	lines, err := a.LinesAt(ctx, m)
	if err != nil {
		return nil, err
	}

	r := recaller{finder{a.listerAt(m), lines}, p, history}
	past, err := r.once(ctx)
	if !isDamage(err) {
		return past, err
	}

	sealed, _ := a.checksSeals(ctx, basesOf(lines))
	keyRejected := a.Key.Encrypts() && errors.Is(err, ErrKey)
	if !sealed || keyRejected {
		return nil, err
	}
	return r.withoutDamaged(ctx, err)
}

// once fails at the first damaged object.
func (r recaller) once(ctx context.Context) (*Past, error) {
	folder, err := r.find(ctx, (*Line).bridge)
	if err != nil {
		return nil, err
	}

	past, err := r.from(ctx, folder)
	if err != nil {
		return nil, err
	}

	line := lineOf(r.listed, folder)
	if !r.moment.Time.IsZero() {
		if past, err = r.findLater(ctx, line.clockOf(folder), past); err != nil {
			return nil, err
		}
		past.Misdated = line.contradicts(past.base, r.moment.Time)
	}

	skippedAsDamaged := func(f *Folder) bool {
		return r.damaged[f.path(snapshotName)] && f.Revision > past.folder.Revision && f.Revision <= past.State.Revision
	}
	if slices.ContainsFunc(line.Unfinished, skippedAsDamaged) {
		past.Older = past.base.Taken
	}

	past.asked = r.moment
	past.State.Highest = Highest(r.listed)
	past.Scheduled = past.standsAlone(line)
	err = r.check(ctx, past)
	if err == nil && !r.history {
		err = r.chooseUsers(ctx, past)
	}
	if err != nil {
		past.Close()
		return nil, err
	}
	return past, nil
}

// standsAlone reports whether the timeline has no changes directly before or after the snapshot of a state.
func (p *Past) standsAlone(line *Line) bool {
	f := p.folder
	followed := f.segments > 0 || len(f.Changes) > 0 || f.thinned
	return !followed && (p.base.Alone || line.Bases[0].Name == f.Name)
}

// check returns an error if a state cannot stand for the moment, and notes in it what it may lack.
func (r recaller) check(ctx context.Context, past *Past) (err error) {
	m := r.moment
	switch {
	case m == Moment{}:
		err = r.noteNewer(ctx, past)
	case !past.Last || !m.Time.After(past.State.Until):
	case past.folder.thinned && m.Time.Sub(past.folder.Taken) <= time.Second: // status rounds the time of a snapshot up
		past.Thinned = true
	default:
		past.State.Heard, err = r.checkHole(ctx, past)
	}

	if err == nil && (len(basesOf(r.listed)) > 1 || r.failed != nil) { // a single snapshot has no alternative
		err = past.checkSnapshot(ctx)
	}
	if err == nil && m == (Moment{}) && !r.Sure {
		err = r.noteLoss(ctx, past)
	}
	return err
}

// noteLoss is like checkLoss, but with ReadsEmptied it only notes the loss in the state.
func (r recaller) noteLoss(ctx context.Context, newest *Past) error {
	err := r.checkLoss(ctx, newest)
	if r.ReadsEmptied && errors.As(err, new(*lossError)) {
		newest.emptied = err
		return nil
	}
	return err
}

// noteNewer sets Newer and Rival of the newest state.
func (r recaller) noteNewer(ctx context.Context, past *Past) (err error) {
	past.Newer, err = r.newer(ctx, past)
	past.Rival = slices.ContainsFunc(r.listed, func(l *Line) bool { return l.Name == past.Newer })
	return err
}

// newer returns the place with objects that are later than the newest state, or "". It returns ErrGap if they follow a
// gap in a complete folder.
func (r recaller) newer(ctx context.Context, past *Past) (string, error) {
	l := lineOf(r.listed, past.folder)
	at := past.State.Revision
	place := l.unfinishedNext

	for _, f := range l.folders() {
		laterChanges := slices.ContainsFunc(f.Changes, func(p Piece) bool { return p.To > at })
		laterBase := f.Revision > at && f.Size > 0
		switch {
		case laterChanges && f.complete():
			return "", past.hintLastState(fmt.Errorf("%w: in %s, which has later changes than revision %d", ErrGap, f.path(""), at))
		case laterChanges || laterBase:
			place = f.Line + "/" + f.Name
		}
	}

	for _, other := range r.listed { // an archiver can continue a timeline without knowing that another one has ended it
		_, last, _, to := other.Ends()
		endedEarlier := len(other.late) == 0 && last.Before(past.State.Until)
		if to <= at || endedEarlier {
			continue
		}
		restored, err := r.restoredBetween(ctx, other.Name, l.Name)
		if err != nil {
			return other.Name, err
		}
		if !restored {
			return other.Name, nil
		}
	}
	return place, nil
}

// restoredBetween reports whether the links from one timeline to another show that they may have different histories.
func (r recaller) restoredBetween(ctx context.Context, from, to string) (bool, error) {
	seen := map[string]bool{to: true}
	for !seen[from] {
		next, err := r.readNext(ctx, &Origin{Line: from})
		if isDamage(err) {
			break
		}
		if err != nil {
			return false, err
		}

		if why := next.Continues.Why; why != Forgotten && why != joined {
			return true, nil
		}
		seen[from] = true
		from = next.Line
	}
	return false, nil
}

// findLater returns a later state than found, if another base leads to one that was also known at that
// moment. This can happen while no archiver was watching: another archiver may have taken a snapshot. If
// there is none, it returns found.
func (r recaller) findLater(ctx context.Context, line *Line, found *Past) (*Past, error) {
	tried := []*Folder{found.folder}
	for found.Last || found.unwatched {
		folder := line.beyond(r.moment, found.State.Revision, tried)
		if folder == nil {
			break
		}

		// If segments cover the time, only a later base can show that their clock was ahead.
		covered := !r.moment.Time.After(found.State.Until)
		if covered && folder.Name < found.folder.Name {
			break
		}

		tried = append(tried, folder)
		other, err := r.from(ctx, folder)
		if err != nil {
			found.Close()
			return nil, err
		}
		if other.State.Revision > found.State.Revision {
			found, other = other, found
		}
		other.Close()
	}
	return found, nil
}

// from returns the state to which a base leads.
func (r recaller) from(ctx context.Context, folder *Folder) (*Past, error) {
	if folder.precedes(r.moment) {
		if err := r.listWhole(ctx, folder); err != nil {
			return nil, err
		}
	}
	base, err := r.readComplete(ctx, folder)
	if err != nil {
		return nil, err
	}
	return r.recall(ctx, folder, base, r.moment, r.progress, r.history, func(Link) {})
}
