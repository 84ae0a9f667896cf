package archive_test

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// findings returns the errors that Verify reports.
func findings(t *testing.T, a *archive.Archive) (all []error) {
	t.Helper()
	kit.Must(t, a.Verify(t.Context(), nil, func(v archive.Verdict) {
		if v.Err != nil {
			all = append(all, v.Err)
		}
	}))
	return all
}

// forget removes objects as a store without versions does. It returns how many.
func (m *memory) forget(gone func(name string) bool) (n int) {
	for _, name := range m.names() {
		if gone(name) {
			delete(m.objects, name)
			n++
		}
	}
	return n
}

// inDay returns whether an object is in the folder of a day.
func (d *days) inDay(day int) func(string) bool {
	return func(name string) bool {
		return strings.HasPrefix(path.Base(path.Dir(name)), fmt.Sprintf("%019d-", d.bases[day]))
	}
}

// TestJoins removes what joins two snapshots. Verify, status and a restore of a time in the hole must all say so.
func TestJoins(t *testing.T) {
	t.Parallel()
	segment := func(name string) bool { _, _, is := archive.ParsePiece(path.Base(name)); return is }
	for name, c := range map[string]struct {
		released, compact bool
		gone              func(d *days, name string) bool
	}{
		"a day":                        {true, true, func(d *days, name string) bool { return d.inDay(2)(name) }},
		"two days":                     {true, true, func(d *days, name string) bool { return d.inDay(2)(name) || d.inDay(1)(name) }},
		"the changes of a day":         {true, true, func(d *days, name string) bool { return d.inDay(2)(name) && segment(name) }},
		"a day that was not compacted": {false, false, func(d *days, name string) bool { return d.inDay(2)(name) }},
		"the end of a day": {true, true, func(d *days, name string) bool {
			return d.inDay(2)(name) && segment(name) && path.Base(name) > fmt.Sprintf("%019d", d.bases[2]+1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDays(t, newKey(t), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
			d.Released = c.released
			d.add(5, 5, c.compact)
			if found := findings(t, d.open(t, d.store)); found != nil {
				t.Fatal(found)
			}
			d.store.forget(func(name string) bool { return c.gone(d, name) })
			if found := findings(t, d.open(t, d.store)); len(found) != 1 || !errors.Is(found[0], archive.ErrGap) {
				t.Errorf("verify finds %v", found)
			}
			at := d.times[d.bases[2]+3]
			lines, _, err := d.open(t, d.store).Overview(t.Context())
			kit.Must(t, err)
			if lost := lines[0].LostPeriods(); len(lost) != 1 || at.Before(lost[0][0]) || at.After(lost[0][1]) {
				t.Errorf("status reports the loss of %v", lost)
			}
			_, _, err = rebuild(t, d.open(t, d.store), archive.Moment{Time: at})
			if !errors.Is(err, archive.ErrGap) || !strings.Contains(hint.Of(err), fmt.Sprintf("@rev:%d ", d.bases[3])) {
				t.Errorf("a time in the hole: %v: %s", err, hint.Of(err))
			}
			if _, err = restored(t, d.open(t, d.store), d.bases[2]+3); c.compact != errors.Is(err, archive.ErrGap) {
				t.Errorf("a revision in the hole: %v", err)
			}
		})
	}
}

// TestPauseIsNoLoss lets the archiver pause until the next snapshot, which has all revisions.
func TestPauseIsNoLoss(t *testing.T) {
	t.Parallel()
	d := newDays(t, archive.Key{}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	d.add(1, 3, false)
	d.Away()
	d.Put("unseen", nil)
	d.Now = d.Now.Add(time.Hour)
	back := d.Now
	d.add(1, 3, false)
	state, _, err := rebuild(t, d.Archive, archive.Moment{Time: back.Add(-time.Minute)})
	if found := findings(t, d.Archive); found != nil || err != nil || !state.Heard.Equal(back) {
		t.Errorf("verify finds %v; heard again at %s, %v", found, state.Heard, err)
	}
}

// TestTwoBasesFollowOne removes the oldest folder, as a lifecycle rule does. Two bases follow it. It is unknown
// whether it had changes of the period between them, so that period counts as not watched.
func TestTwoBasesFollowOne(t *testing.T) {
	t.Parallel()
	d := newDays(t, archive.Key{}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	d.add(1, 3, false)
	d.Away()
	for _, base := range []func(){d.Beside, d.Base} {
		d.Now = d.Now.Add(time.Hour)
		d.Put("key", nil)
		base()
	}
	d.store.forget(d.inDay(0))
	lines, _, err := d.open(t, d.store).Overview(t.Context())
	kit.Must(t, err)
	if lost := lines[0].LostPeriods(); lost != nil {
		t.Errorf("status reports the loss of %v", lost)
	}
	state, _, err := rebuild(t, d.open(t, d.store), archive.Moment{Time: d.Now.Add(-time.Minute)})
	if err != nil || !state.Heard.Equal(d.Now) {
		t.Errorf("heard again at %s, %v", state.Heard, err)
	}
}

func TestMissingTimeline(t *testing.T) {
	t.Parallel()
	d := newDays(t, archive.Key{}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	for range 2 {
		d.add(1, 2, true)
		d.Restored("it was restored")
	}
	d.add(1, 2, true)
	lines, err := d.Archive.Lines(t.Context())
	kit.Must(t, err)
	for _, l := range lines[1:] {
		store := d.store.clone()
		store.forget(func(name string) bool { return strings.HasPrefix(name, l.Name) })
		if found := findings(t, d.open(t, store)); len(found) != 1 || !strings.Contains(found[0].Error(), l.Name) {
			t.Errorf("without %s: %v", l.Name, found)
		}
	}
}

// TestVerifyRest reads nothing twice, unless it has changed since.
func TestVerifyRest(t *testing.T) {
	t.Parallel()
	d := newDays(t, newKey(t), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	d.add(4, 20, true)
	done := map[string]archive.Verdict{}
	kit.Must(t, d.Archive.Verify(t.Context(), nil, func(v archive.Verdict) { done[v.Content] = v }))
	all := d.store.cost.bytes
	names := d.store.names()
	changed := names[slices.IndexFunc(names, d.inDay(1))]
	content, _ := d.store.current(changed)
	d.store.add(changed, memoryVersion{content: make([]byte, len(content))})
	d.store.cost = cost{}
	var bad []int64
	kit.Must(t, d.Archive.VerifyRest(t.Context(), done, nil, func(v archive.Verdict) {
		if v.Err != nil {
			bad = append(bad, v.From)
		}
	}))
	if !slices.Equal(bad, d.bases[1:2]) || d.store.cost.bytes > all/2 {
		t.Errorf("findings after the bases %v; it has read %d of %d bytes", bad, d.store.cost.bytes, all)
	}
}

// TestVerifyBesidePrune prunes after verify has begun. That is no damage.
func TestVerifyBesidePrune(t *testing.T) {
	t.Parallel()
	d := newDays(t, newKey(t), time.Date(2026, 1, 28, 0, 0, 0, 0, time.UTC))
	d.add(8, 3, true)
	a, pruned := &archive.Archive{Bucket: withoutVersions{d.store}, Key: d.Archive.Key}, false
	kit.Must(t, a.Verify(t.Context(), nil, func(v archive.Verdict) {
		if v.Err != nil {
			t.Error(v.Err)
		}
		if !pruned {
			pruned = true
			kit.Must(t, d.prune(t, d.store, archive.Policy{Since: d.Now.AddDate(0, 0, -2), Monthly: time.Unix(0, 0)}))
		}
	}))
}

// TestVerifyDescriptionAndLink damages the HMAC of a description, and deletes a link. No other key would help.
func TestVerifyDescriptionAndLink(t *testing.T) {
	t.Parallel()
	for _, key := range []archive.Key{{}, newKey(t)} {
		d := newDays(t, key, noon())
		d.add(1, 2, true)
		d.Restored(archive.Forgotten)
		d.add(1, 2, true)
		d.store.rot(d.store.named("base")[0])
		delete(d.store.objects, d.store.named("next")[0])
		found := errors.Join(findings(t, d.open(t, d.store))...)
		if !errors.Is(found, archive.ErrForged) || !errors.Is(found, archive.ErrGap) || errors.Is(found, archive.ErrKey) {
			t.Errorf("verify finds %v", found)
		}
	}
}
