package kubelog

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// reader reads the changes of a part.
type reader struct {
	*Log
	*part
	spool        *spool
	last         map[string]int64 // position of the last version of a key in the spool, or one of the constants below
	missingCount int              // number of keys whose previous version is missing
	at           archive.Link     // the last revision that was read
	until        time.Time        // all changes up to this time are known
	gaps         map[int64]Gap    // by the position of the next version in the spool
	folder       *archive.Folder
	newest       string // the last segment that was read, in folder
	begin        int64  // position in the spool of the first version that has not been reported
	kept         int64  // size of the spool in bytes when it was last rebuilt
}

const (
	missing  int64 = -1 // the previous version exists, but has not been found yet
	none     int64 = -2 // the key does not exist
	made     int64 = -3 // a controller has created the object, and such objects were not requested
	released int64 = -4 // like made, but the controller no longer owns the object
)

func (l *Log) newReader(p *part) (*reader, error) {
	s, err := newSpool()
	r := &reader{Log: l, part: p, spool: s, last: map[string]int64{}, gaps: map[int64]Gap{}, folder: p.base, until: l.Since}
	if n := len(p.back); n > 0 {
		r.folder = p.back[n-1].Folder
		r.newest = p.back[n-1].Name
	}
	return r, err
}

func (r *reader) close() {
	r.spool.close()
	r.part.close()
}

// follow reads some steps and calls v for their changes.
func (r *reader) follow(ctx context.Context, steps []archive.Step, v Visitor) error {
	if err := r.take(ctx, steps); err != nil {
		return err
	}
	end := r.spool.size
	if err := r.seek(ctx); err != nil {
		return err
	}
	err := r.report(ctx, r.begin, end, v)
	if err == nil && r.Watch {
		err = r.shrink()
	}
	r.begin = r.spool.size
	return err
}

// errEnough ends a visit early.
var errEnough = errors.New("enough")

// These errors explain why a change has no fields.
var (
	errUnknown  = errors.New("the archive does not contain its previous version")
	errReleased = errors.New("its controller no longer owns it")
)

// take copies the requested changes to the spool.
func (r *reader) take(ctx context.Context, steps []archive.Step) error {
	err := r.readSteps(ctx, "reading changes", steps, func(step archive.Step, c archive.Changes, revisions []archive.Revision) error {
		r.folder = step.Folder
		r.newest = step.Name
		if err := r.findPrefix(ctx, revisions); err != nil {
			return err
		}

		switch {
		case r.at == archive.Link{}: // the first changes
			r.at = c.From
		case c.From.Revision > r.at.Revision:
			r.gaps[r.spool.size] = Gap{After: r.until, Before: c.Since}
			r.at = c.From
		case c.From.Revision == r.at.Revision && c.From != r.at:
			return fork(r.at.Revision)
		}

		for _, rev := range revisions {
			switch {
			case rev.At.Revision == r.at.Revision && rev.At != r.at:
				return fork(r.at.Revision)
			case rev.At.Revision <= r.at.Revision: // already read: another archiver had begun its segment earlier
				continue
			case r.ended(rev.At.Revision, rev.Time):
				return errEnough
			}
			r.at = rev.At
			if err := r.keep(rev); err != nil {
				return err
			}
		}
		r.until = c.Until
		return nil
	})

	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// ended reports whether a revision is after the requested period.
func (l *Log) ended(revision int64, at time.Time) bool {
	if l.Until.Revision > 0 {
		return revision > l.Until.Revision
	}
	return !l.Until.Time.IsZero() && at.After(l.Until.Time)
}

func (l *Log) readSteps(ctx context.Context, what string, steps []archive.Step, visit func(archive.Step, archive.Changes, []archive.Revision) error) error {
	if l.Progress != nil && len(steps) > 0 {
		var total int64
		for _, s := range steps {
			total += s.Size
		}
		l.Progress.Start(what, total)
		defer l.Progress.Finish()
	}

	return l.archive.Read(ctx, steps, func(s archive.Step, c archive.Changes, revisions []archive.Revision) error {
		if l.Progress != nil {
			l.Progress.Add(s.Size)
		}
		return visit(s, c, revisions)
	})
}

// findPrefix determines the --etcd-prefix from the keys. It is nearly always the default.
func (r *reader) findPrefix(ctx context.Context, revisions []archive.Revision) error {
	if r.layout != nil || len(revisions) == 0 {
		return nil
	}

	var usesDefault, usesOther bool
	for _, rev := range revisions {
		for _, rec := range rev.Records {
			kv, err := schema.ParseKeyValue(rec.Value)
			if err != nil {
				continue
			}
			if strings.HasPrefix(string(kv.Key), kubeobject.DefaultPrefix+"/") {
				usesDefault = true
			} else if !usesOther {
				usesOther = schema.IsObject(kv.Value)
			}
		}
	}

	if usesDefault && !usesOther {
		r.setPrefix(kubeobject.DefaultPrefix)
		return nil
	}
	_, err := r.stateOf(ctx, r.part)
	return err
}

// keep copies the requested changes of a revision to the spool.
func (r *reader) keep(rev archive.Revision) error {
	for _, rec := range rev.Records {
		kv, err := schema.ParseKeyValue(rec.Value)
		if err != nil {
			return err
		}

		key := string(kv.Key)
		leaveOut := func() {
			if !rev.Time.Before(r.Since) {
				r.LeftOut++
			}
		}
		if !r.wants(key, leaveOut) {
			continue
		}

		at, known := r.last[key]
		switch {
		case at == made && rec.Delete:
			r.last[key] = none
			leaveOut()
			continue
		case (!known || at == made) && r.isMade(kv):
			r.last[key] = made
			leaveOut()
			continue
		case at == made:
			r.last[key] = released
		case !known && kv.Version == 1:
			r.last[key] = none
		case !known:
			r.last[key] = missing
			r.missingCount++
		}

		if _, err := r.spool.add(version{
			key: key, value: kv.Value, revision: rev.At.Revision, time: rev.Time, first: kv.Version == 1, deleted: rec.Delete,
		}); err != nil {
			return err
		}
	}
	return nil
}

// wants reports whether a key was requested. If a key is excluded only because it changes all the time,
// wants calls noise.
func (r *reader) wants(key string, noise func()) bool {
	p := r.layout.Path(key)
	if p.Foreign {
		return false
	}
	if r.Wanted != nil && !r.Wanted(p) {
		return false
	}
	showsNoise := r.All || r.Made
	if !showsNoise && (kubediff.IsNoise(p) || kubeobject.Unserved(p.Resource)) {
		noise()
		return false
	}
	return true
}

// isMade reports whether the cluster derives an object from others, and such objects were not requested. Most
// changes are of this kind. They need neither a previous version nor space in the spool.
func (r *reader) isMade(kv schema.KeyValue) bool {
	if r.All || r.Made || len(kv.Value) == 0 {
		return false
	}
	m, err := r.decoder.Metadata(string(kv.Key), kv.Value)
	return err == nil && kubeobject.IsDerived(kubeobject.Stub(m))
}

// seek searches for the missing previous versions. A watch will later need the previous versions of other keys, so
// for a watch, seek reads all changes between the base snapshot and the first requested step.
func (r *reader) seek(ctx context.Context) error {
	if (r.missingCount > 0 || r.Watch) && len(r.back) > 0 {
		back := slices.Clone(r.back)
		r.back = nil
		slices.Reverse(back)
		err := r.readSteps(ctx, "reading earlier changes", back, func(_ archive.Step, _ archive.Changes, revisions []archive.Revision) error {
			if err := r.findPrefix(ctx, revisions); err != nil {
				return err
			}
			for _, rev := range slices.Backward(revisions) {
				for _, rec := range rev.Records {
					if err := r.find(rev, rec); err != nil {
						return err
					}
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) {
			return err
		}
	}

	if r.missingCount > 0 {
		state, err := r.stateOf(ctx, r.part)
		if err != nil {
			return err
		}
		if err := r.findIn(state); err != nil {
			return err
		}
	}

	return r.spool.out.Flush()
}

// find adds a record to the spool if it is the missing version of a key.
func (r *reader) find(rev archive.Revision, rec archive.Record) error {
	kv, err := schema.ParseKeyValue(rec.Value)
	if err != nil {
		return err
	}

	at, known := r.last[string(kv.Key)]
	if !known && r.Watch && r.wants(string(kv.Key), func() {}) {
		if r.isMade(kv) {
			r.last[string(kv.Key)] = made
			return nil
		}
		at = missing
		r.missingCount++
	}

	if at != missing {
		return nil
	}
	if err := r.found(version{key: string(kv.Key), value: kv.Value, revision: rev.At.Revision, time: rev.Time, deleted: rec.Delete}); err != nil {
		return err
	}
	if r.missingCount == 0 && !r.Watch {
		return errEnough
	}
	return nil
}

func (r *reader) found(v version) (err error) {
	r.missingCount--
	if v.deleted {
		r.last[v.key] = none
		return nil
	}
	r.last[v.key], err = r.spool.add(v)
	return err
}

// findIn takes the versions that are still missing from a snapshot.
func (r *reader) findIn(s *state) error {
	for key, at := range r.last {
		if at != missing {
			continue
		}

		e, there := s.index.Key(key)
		if !there {
			if err := r.found(version{key: key, deleted: true}); err != nil {
				return err
			}
			continue
		}
		if err := s.index.Value(e, func(value []byte) error {
			return r.found(version{key: key, value: value, revision: e.Mod})
		}); err != nil {
			return err
		}
	}
	return nil
}

// report calls v for the versions in the spool between two positions.
func (r *reader) report(ctx context.Context, begin, end int64, v Visitor) error {
	gap := func(at int64) error {
		g, found := r.gaps[at]
		if !found {
			return nil
		}
		delete(r.gaps, at)
		return v.Gap(g)
	}

	err := r.spool.each(begin, end, func(at int64, now version) error {
		if err := cmp.Or(ctx.Err(), gap(at)); err != nil {
			return err
		}
		if !now.time.Before(r.Since) {
			if err := r.reportOne(now, v); err != nil {
				return err
			}
		}

		r.last[now.key] = at
		if now.deleted {
			r.last[now.key] = none
		}
		return nil
	})
	if err != nil {
		return err
	}
	return gap(end)
}

func (r *reader) reportOne(now version, v Visitor) error {
	var was *version
	at := r.last[now.key]
	if at >= 0 {
		before, err := r.spool.read(at)
		if err != nil {
			return err
		}
		was = &before
	}

	c, selected := r.compare(was, now)
	if at == released {
		c.Err = errReleased
	}
	c.Line = r.base.Line
	if !selected {
		r.LeftOut++
		return nil
	}
	return v.Change(c)
}
