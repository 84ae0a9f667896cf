package archive_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// noise returns bytes that cannot be compressed.
func noise(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	return data
}

// oneByOne archives n segments with one revision each, and returns their names.
func (h *history) oneByOne(folder string, at archive.Link, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i], at = h.changes(folder, at, at.Revision+1)
	}
	return names
}

// TestManyBytes copies, prunes and restores a segment and a damaged snapshot below and above all limits for sizes.
func TestManyBytes(t *testing.T) {
	t.Parallel()
	need.Long(t)
	for _, size := range []int{1000, archive.FewBytes + 1} {
		s, to := newSource(t).days(1), newMemory()
		s.Put("large", noise(size))
		s.days(1).copy(to, archive.CopyOptions{})
		requireSameObjects(t, to, s.store)
		to.rot(to.named("snapshot")[1])
		if _, damaged, err := s.reader(to).Survey(t.Context()); err != nil || len(damaged) == 0 != (size > archive.FewBytes) {
			t.Errorf("%d bytes: Survey finds %v, %v", size, damaged, err)
		}
		s.prune(to, archive.Policy{Since: copyDay(9)})
		s.requireStates(to, s.store, 0)
	}
}

// TestManySegments crosses the limits for the number of segments in a folder.
func TestManySegments(t *testing.T) {
	t.Parallel()
	need.Long(t)
	h, store := inMemory(t)
	h.salt = strings.Repeat("x", 100)
	folder, at := h.base(2)
	names := h.oneByOne(folder, at, archive.FewSegments+1)
	for i, want := range map[int]bool{archive.SampleUses: true, archive.SampleUses + 1: false} {
		if object, _ := store.current(names[i]); bytes.Contains(object, []byte(`"like"`)) != want {
			t.Errorf("segment %d refers to a sample: %v", i, !want)
		}
	}
	if revision, err := rebuilt(t, h.archive); err != nil || revision != 2+int64(len(names)) {
		t.Errorf("revision %d, %v", revision, err)
	}
	survey := func(store *memory, large bool) (unread, damaged int) {
		lines, found, err := sized(store, archive.Key{}, large).Survey(t.Context())
		kit.Must(t, err)
		return lines[0].Unread(), len(found)
	}
	for _, n := range []int{archive.FewSegments + 1, archive.FewSegments} {
		store.drop(names[n:]...)
		if unread, _ := survey(store, false); unread > 0 != (n > archive.FewSegments) {
			t.Errorf("%d segments: %d objects are not read", n, unread)
		}
	}
	store.drop(names[3*archive.NamedSegments:]...)
	for _, n := range []int{archive.SampleSize - 1, archive.NamedSegments, archive.NamedSegments + 9} {
		harmed := store.clone()
		for _, name := range slices.Backward(names[1 : n+1]) {
			harmed.flip(name)
		}
		_, found := survey(harmed, true)
		copied, err := (&source{t: t, store: harmed}).try(newMemory(), archive.CopyOptions{}, &requests{})
		if err != nil || found != n || len(copied.Damaged) != min(n, archive.NamedSegments+1) {
			t.Errorf("%d are damaged: Survey finds %d, and Copy names %d, %v", n, found, len(copied.Damaged), err)
		}
	}
}

// TestLargeSample checks that only a small segment becomes a sample.
func TestLargeSample(t *testing.T) {
	t.Parallel()
	for _, size := range []int{archive.SampleLimit - 100, archive.SampleLimit} {
		h, store := inMemory(t)
		h.salt = string(noise(size))
		folder, at := h.base(2)
		second, _ := store.current(h.oneByOne(folder, at, 2)[1])
		revision, err := rebuilt(t, h.archive)
		if err != nil || revision != 4 || len(second) < size != (size < archive.SampleLimit) {
			t.Errorf("values of %d bytes: the second segment has %d; revision %d, %v", size, len(second), revision, err)
		}
	}
}

// TestOverviewOfManyObjects crosses the limits after which Overview lists and reads less.
func TestOverviewOfManyObjects(t *testing.T) {
	t.Parallel()
	need.Long(t)
	d := newDays(t, archive.Key{}, noon())
	overview := func(store *memory) (partial, damaged int) {
		lines, found, err := sized(store, archive.Key{}, true).Overview(t.Context())
		kit.Must(t, err)
		return len(slices.DeleteFunc(lines[0].Bases, func(f *archive.Folder) bool { return !f.Partial() })), len(found)
	}
	for _, days := range []int{archive.ManyFolders, archive.FewRewritten + 1} {
		d.add(days, 2, true)
		if partial, _ := overview(d.store); partial != len(d.bases)-archive.ManyFolders {
			t.Errorf("%d of %d folders are partial", partial, len(d.bases))
		}
	}
	for n, want := range map[int]int{archive.FewRewritten: archive.FewRewritten, archive.FewRewritten + 1: 0} {
		store := d.store.clone()
		for _, name := range store.named("snapshot")[:n] {
			store.flip(name)
		}
		if _, damaged := overview(store); damaged != want {
			t.Errorf("it finds %d of %d overwritten snapshots", damaged, n)
		}
	}
	last, revision := path.Dir(slices.Max(d.store.named("base"))), d.bases[len(d.bases)-1]
	segments := slices.Clone(d.store.below(last + "/0"))
	for i := range archive.ManySegments { // only their names are read
		until := noon().Add(time.Duration(i) * time.Second).UTC().Format("20060102T150405.000Z")
		d.store.add(fmt.Sprintf("%s/%019d-%019d-%s", last, revision, revision, until), memoryVersion{})
	}
	for _, name := range segments {
		d.store.add(name, d.store.objects[name][0])
	}
	if partial, _ := overview(d.store); partial != len(d.bases)-1 {
		t.Errorf("with many segments, %d of %d folders are partial", partial, len(d.bases))
	}
}

// TestHowFarBack lets the first folder lead farther than the later ones. Readers find it within the limits.
func TestHowFarBack(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		bases                  int64
		changes, marked, found bool
	}{
		{archive.UnmarkedRivals, true, false, true},
		{archive.UnmarkedRivals + 1, true, false, false},
		{archive.UnmarkedRivals + 1, true, true, true},
		{archive.UnmarkedRivals + 9, false, false, true},
	} {
		h, _ := inMemory(t)
		h.step = 30 * 24 * time.Hour
		folder, at := h.base(2)
		h.changes(folder, at, 30)
		for i := range c.bases {
			if folder, at := h.base(3 + i); c.changes {
				h.oneByOne(folder, at, 1)
			}
		}
		if c.marked {
			kit.Must(t, h.archive.MarkLate(t.Context(), h.line+"/"+folder))
		}
		if revision, err := rebuilt(t, h.archive); err != nil || revision == 30 != c.found {
			t.Errorf("%+v: revision %d, %v", c, revision, err)
		}
	}
}

// TestNewestTimelineSortsFirst sets the clock back before the last timeline. Archivers and copies must find it.
func TestNewestTimelineSortsFirst(t *testing.T) {
	t.Parallel()
	for _, earlier := range []int64{archive.LastLines - 1, archive.LastLines + 1} {
		h, store := inMemory(t)
		s, to := &side{history: *h, store: store}, newMemory()
		s.rebase(2)
		for i := range earlier {
			if i+1 == earlier {
				s.began = s.began.Add(-time.Hour)
			}
			s.fork(4 + 2*i)
		}
		for _, revision := range []int64{20, 21} {
			s.grow(revision)
			head, err := s.archive.Head(t.Context())
			kit.Must(t, err)
			copied, err := (&source{t: t, store: store}).try(to, archive.CopyOptions{}, &requests{})
			if err != nil || head.At.Revision != revision || copied.Revision != revision {
				t.Errorf("%d timelines: head at %d, copy at %d, %v", earlier, head.At.Revision, copied.Revision, err)
			}
			requireSameObjects(t, to, store)
		}
	}
}

func TestUnfinishedBaseExpires(t *testing.T) {
	t.Parallel()
	h, store := inMemory(t)
	h.base(2)
	h.base(3)
	store.drop(store.named("base")[1])
	for want, age := range []time.Duration{archive.UnfinishedTimeout, archive.UnfinishedTimeout + time.Second} {
		if out, err := h.archive.Outdated(t.Context(), h.at(3).Add(age)); err != nil || len(out) != want {
			t.Errorf("after %s, %d folders are outdated: %v", age, len(out), err)
		}
	}
}

// TestOldLossIsAccepted refuses the newest state only for some time after nearly all keys were deleted.
func TestOldLossIsAccepted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		bases   int
		age     time.Duration
		refused bool
	}{
		{archive.LookBack, time.Hour, true},
		{archive.LookBack + 1, time.Hour, false},
		{2, archive.Unnoticed, true},
		{2, archive.Unnoticed + time.Second, false},
	} {
		d := newDays(t, archive.Key{}, noon())
		for i := range 50 {
			d.Put(fmt.Sprint(i), nil)
		}
		d.Base()
		for i := range 50 {
			d.Delete(fmt.Sprint(i))
		}
		d.Now = d.Now.Add(c.age)
		for range c.bases {
			d.Put("first", nil)
			d.Base()
		}
		if _, _, err := rebuild(t, d.Archive, archive.Moment{}); errors.Is(err, archive.ErrAmbiguous) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestPlentyOfKeys reads the changes of the day before only if the newest state has few keys.
func TestPlentyOfKeys(t *testing.T) {
	t.Parallel()
	for _, keys := range []int{archive.Plenty - 1, archive.Plenty} {
		d, r := newDays(t, archive.Key{}, noon()), &requests{}
		d.Base()
		for i := range keys - 1 {
			d.Put(fmt.Sprint(i), nil)
		}
		d.Base()
		_, _, err := rebuild(t, &archive.Archive{Bucket: observed{d.store, "from", false, r}}, archive.Moment{})
		read := slices.Contains(r.all, "from get "+d.store.named("segment")[0])
		if err != nil || read != (keys < archive.Plenty) {
			t.Errorf("%d keys: the changes are read: %v, %v", keys, read, err)
		}
	}
}

// TestLongHistory checks from which revision on a base and a segment identify their history.
func TestLongHistory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ base, check, changes, forgotten int64 }{
		{archive.CheckDistance, 1, 2 * archive.RecentLimit, 0},
		{archive.CheckDistance + 9, 9, 2*archive.RecentLimit + 1, archive.RecentLimit},
	} {
		h, _ := inMemory(t)
		folder, at := h.base(c.base)
		h.changes(folder, at, c.base+c.changes)
		head, err := h.archive.Head(t.Context())
		kit.Must(t, err)
		remains := h.recorders[folder].Remains()
		if head.Trail[0].Revision != c.check || remains.After != c.base+c.forgotten {
			t.Errorf("%+v: the trail begins at %d, and the remains after %d", c, head.Trail[0].Revision, remains.After)
		}
	}
}

// TestLargePKI stores only certificates that can be copied and read again.
func TestLargePKI(t *testing.T) {
	t.Parallel()
	need.Long(t)
	s, to := newSource(t).days(1), newMemory()
	v, files := archive.PKI{Time: s.Now, Digest: strings.Repeat("a", 32)}, make([]byte, archive.PKILimit+1)
	copy(files, noise(archive.CopyMemory+1))
	if err := s.Archive.PutPKI(t.Context(), v, files); err == nil {
		t.Fatal("files above the limit are stored")
	}
	kit.Must(t, s.Archive.PutPKI(t.Context(), v, files[1:]))
	s.copy(to, archive.CopyOptions{})
	if got, err := s.reader(to).GetPKI(t.Context(), v); err != nil || !bytes.Equal(got, files[1:]) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

// TestManySoftDeleted deletes the newest folder. If it has too many objects, the folder before it is not listed.
func TestManySoftDeleted(t *testing.T) {
	t.Parallel()
	need.Long(t)
	for extra, want := range []error{nil, archive.ErrEmpty} {
		h, store := inMemory(t)
		h.base(2)
		store.soft = true
		folder := path.Join(h.line, archive.NewBase(3, h.at(3)))
		for i := range 2*archive.ManySegments + extra {
			name := fmt.Sprintf("%s/%019d-%019d-20261220T120000.000Z", folder, 3+i, 4+i)
			store.add(name, memoryVersion{})
			kit.Must(t, store.Delete(t.Context(), name))
		}
		a := &archive.Archive{Bucket: store, Key: h.archive.Key}
		a.UseVersions()
		_, err := a.LinesAt(t.Context(), archive.Moment{})
		if !errors.Is(err, want) || err != nil && !strings.Contains(hint.Of(err), "archive repair") {
			t.Errorf("%d objects: %v; hint: %s", len(a.SoftDeleted()), err, hint.Of(err))
		}
	}
}
