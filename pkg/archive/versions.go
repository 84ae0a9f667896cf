package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// UseVersions makes the archive readable after its objects were overwritten or deleted in the store, provided that
// the store keeps earlier versions. Archivers write each object once, and only prune deletes any. So other
// changes were made by another program, and the newest authentic version is the right one.
//
// It is for readers. All archivers must see the same objects.
func (a *Archive) UseVersions() {
	if b, is := a.Bucket.(bucket.Versioned); is {
		a.Bucket = &versions{Versioned: b, archive: a, folders: map[string]*folderVersions{}, records: map[string]map[string]records{}}
	}
}

// Lost returns the objects that were overwritten or deleted, as far as the archive was read, sorted by name. The
// archive reads earlier versions of them.
func (a *Archive) Lost() (names []string) {
	return a.collect(func(h *folderVersions) []string { return h.lost() })
}

// SoftDeleted returns the objects that were overwritten or deleted, and whose earlier versions can only be read after
// Repair, as far as the archive was read, sorted by name.
func (a *Archive) SoftDeleted() []string {
	return a.collect(func(h *folderVersions) []string { return slices.Collect(maps.Keys(h.softDeleted)) })
}

// collect returns names of objects from all folders that were listed, sorted.
func (a *Archive) collect(of func(*folderVersions) []string) (names []string) {
	v, is := a.Bucket.(*versions)
	if !is {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, h := range v.folders {
		names = append(names, of(h)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// release frees the memory for the versions in a folder that is not needed any more.
func (a *Archive) release(f *Folder) {
	if v, is := a.Bucket.(*versions); is {
		v.mu.Lock()
		defer v.mu.Unlock()
		if h := v.folders[f.path("")]; h != nil {
			h.released = h.lost()
			h.listed = false
			h.changed = map[string][]bucket.Version{}
			h.chosen = map[string]string{}
		}
	}
}

// versionsDenied reports whether the credentials do not allow listing earlier versions.
func (a *Archive) versionsDenied() bool {
	v, is := a.Bucket.(*versions)
	if !is {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return errors.Is(v.none, bucket.ErrDenied)
}

// versions is a bucket that returns earlier versions of objects that were overwritten or deleted.
type versions struct {
	bucket.Versioned
	archive *Archive // has the key that authenticates the objects
	strict  bool     // a version with a seal that cannot be checked is never taken for authentic

	withPruned bool        // the versions that prune has deleted count as lost
	harmed     atomic.Bool // a deletion without a record was found

	mu      sync.Mutex
	none    error                         // why the store returns no versions; nil: it does
	key     Key                           // with which the following fields were determined
	folders map[string]*folderVersions    // by path
	records map[string]map[string]records // of prune, by timeline and folder
}

// folderVersions contains the listed versions of the objects in a folder.
type folderVersions struct {
	listed      bool
	after       string                      // the objects after this name are listed
	changed     map[string][]bucket.Version // of objects that were overwritten or deleted, the newest first
	chosen      map[string]string           // ID of the authentic version, by object; "": none is authentic
	softDeleted map[string]bool             // objects of which only a soft-deleted version can be authentic
	released    []string                    // lost objects that are no longer in changed
}

func (h *folderVersions) lost() []string {
	names := slices.Clone(h.released)
	for name, all := range h.changed {
		id := h.chosen[name]
		otherChosen := id != "" && id != all[0].ID
		recoverable := all[0].Deleted && len(readable(all)) > 0 && !h.softDeleted[name]
		if otherChosen || recoverable {
			names = append(names, name)
		}
	}
	return names
}

// of returns the versions in the folder with an object, or of a folder itself. The caller holds the lock.
func (v *versions) of(name string) *folderVersions {
	folder := folderOf(name)
	if v.folders[folder] == nil {
		v.folders[folder] = &folderVersions{changed: map[string][]bucket.Version{}, chosen: map[string]string{}, softDeleted: map[string]bool{}}
	}
	return v.folders[folder]
}

func folderOf(name string) string { return name[:strings.LastIndexByte(name, '/')+1] }

// forget discards what is known about the objects.
func (v *versions) forget() {
	clear(v.folders)
	clear(v.records)
}

// lock locks v. If the archive has another key now, other versions may be authentic.
func (v *versions) lock() {
	v.mu.Lock()
	if key := v.archive.Key; !bytes.Equal(key.secret, v.key.secret) || key.notRecipient != v.key.notRecipient {
		v.key = key
		v.forget()
	}
}

// readable returns the versions that have content which can be read. Of several with the same content, it returns
// the newest.
func readable(all []bucket.Version) (kept []bucket.Version) {
	for _, v := range all {
		if !v.Deleted && !v.SoftDeleted && !slices.ContainsFunc(kept, func(k bucket.Version) bool { return sameContent(k, v) }) {
			kept = append(kept, v)
		}
	}
	return kept
}

func sameContent(a, b bucket.Version) bool { return a.Tag != "" && a.Tag == b.Tag && a.Size == b.Size }

func hasSoftDeleted(all []bucket.Version) bool {
	return slices.ContainsFunc(all, func(v bucket.Version) bool { return v.SoftDeleted })
}

// List implements bucket.Bucket.
func (v *versions) List(ctx context.Context, folder, after string) iter.Seq2[bucket.Entry, error] {
	return func(yield func(bucket.Entry, error) bool) {
		entries, err := v.entries(ctx, folder, after)
		if errors.Is(err, bucket.ErrNoVersions) {
			for e, err := range v.Versioned.List(ctx, folder, after) {
				if !yield(e, err) {
					return
				}
			}
			return
		}

		if err != nil {
			yield(bucket.Entry{}, err)
			return
		}
		for _, e := range entries {
			if !yield(e, nil) {
				return
			}
		}
	}
}

// entries returns the objects and folders directly in folder, each object with the size of its authentic version.
func (v *versions) entries(ctx context.Context, folder, after string) ([]bucket.Entry, error) {
	all, err := v.withoutPruned(ctx, folder, after)
	if err != nil {
		return nil, err
	}
	objects := v.note(folder, after, all)
	if err := v.decide(ctx, objects); err != nil {
		return nil, err
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	entries := make([]bucket.Entry, 0, len(objects))
	h := v.of(folder)
	for _, same := range objects {
		if e, ok := h.entry(same); ok {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// list returns the versions of the objects in a folder whose names follow after.
func (v *versions) list(ctx context.Context, folder, after string) (all []bucket.Version, err error) {
	v.lock()
	none := v.none != nil
	v.mu.Unlock()
	if none {
		return nil, bucket.ErrNoVersions
	}

	if b, is := v.Versioned.(resumer); is {
		all, err = b.VersionsAfter(ctx, folder, after)
	} else {
		all, err = v.Versions(ctx, folder)
		all = slices.DeleteFunc(all, func(v bucket.Version) bool { return v.Name <= after })
	}

	if errors.Is(err, bucket.ErrNoVersions) {
		v.mu.Lock()
		v.none = err
		v.mu.Unlock()
	}
	return all, err
}

// resumer is a bucket that can begin a list of versions after a name.
type resumer interface {
	VersionsAfter(ctx context.Context, folder, after string) ([]bucket.Version, error)
}

// note remembers which objects have several versions, and returns the versions by object.
func (v *versions) note(folder, after string, all []bucket.Version) (objects [][]bucket.Version) {
	v.mu.Lock()
	defer v.mu.Unlock()
	h := v.of(folder)
	if !h.listed || after < h.after {
		h.listed = true
		h.after = after
	}

	for i := 0; i < len(all); {
		n := 1
		for i+n < len(all) && all[i+n].Name == all[i].Name {
			n++
		}
		objects = append(objects, all[i:i+n])
		if n > 1 {
			h.changed[all[i].Name] = all[i : i+n]
		}
		i += n
	}
	return objects
}

// decide finds the authentic versions that a list needs. A repair leaves two versions of each object, and with some
// kinds of encryption their tags differ. So if the versions have the same size, it leaves a snapshot to Get, and
// also many segments, unless a sample of them was overwritten.
func (v *versions) decide(ctx context.Context, objects [][]bucket.Version) error {
	var now, segments []bucket.Version
	for _, same := range objects {
		kept := readable(same)
		otherSize := func(k bucket.Version) bool { return k.Size != same[0].Size }
		deleted := same[0].Deleted || hasSoftDeleted(same)
		alike := !v.strict && !deleted && !slices.ContainsFunc(kept, otherSize)
		file := path.Base(same[0].Name)
		switch {
		case len(kept) < 2 && !hasSoftDeleted(same): // there is no choice
		case alike && file == snapshotName: // Get chooses
		case alike && changePattern.MatchString(file):
			segments = append(segments, same[0])
		default:
			now = append(now, same[0])
		}
	}

	var overwritten atomic.Bool
	choose := func(ctx context.Context, newest bucket.Version) error {
		id, err := v.choose(ctx, newest.Name)
		overwritten.CompareAndSwap(false, id != newest.ID)
		return err
	}
	if err := each(ctx, append(now, sampleOf(segments)...), choose); err != nil {
		return err
	}
	if !overwritten.Load() {
		return nil
	}
	return each(ctx, segments, choose)
}

// entry returns the entry of an object with these versions, and false if none can be read.
func (h *folderVersions) entry(same []bucket.Version) (bucket.Entry, bool) {
	if len(same) == 1 {
		return same[0].Entry, !same[0].Deleted
	}

	kept := readable(same)
	if len(kept) == 0 {
		return bucket.Entry{}, false
	}
	chosen := kept[0]
	if id, known := h.chosen[chosen.Name]; known {
		chosen = pick(kept, id)
	}

	if _, _, is := ParsePiece(path.Base(chosen.Name)); is { // Overview needs the order in which the archiver has stored them
		for _, older := range same {
			if sameContent(older, chosen) {
				chosen.Written = older.Written
			}
		}
	}
	return chosen.Entry, true
}

// pick returns the version with an ID. If none can be authenticated, the first one is most likely the archiver's.
func pick(kept []bucket.Version, id string) bucket.Version {
	if i := slices.IndexFunc(kept, func(v bucket.Version) bool { return v.ID == id }); i >= 0 {
		return kept[i]
	}
	return kept[len(kept)-1]
}

// Get implements bucket.Bucket.
func (v *versions) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	id, err := v.choose(ctx, name)
	if err != nil {
		return nil, err
	}
	if id == "" {
		return v.Versioned.Get(ctx, name)
	}
	return v.GetVersion(ctx, name, id)
}

// choose returns the ID of the version to read, or "" if the object has only one.
func (v *versions) choose(ctx context.Context, name string) (id string, err error) {
	v.lock()
	h := v.of(name)
	listed := h.listed && name > h.after
	v.mu.Unlock()

	if !listed {
		after := ""
		if file := path.Base(name); file == baseName || file == snapshotName {
			after = folderOf(name) + afterChanges
		}
		if _, err := v.entries(ctx, folderOf(name), after); err != nil && !errors.Is(err, bucket.ErrNoVersions) {
			return "", err
		}
	}

	v.mu.Lock()
	id, known := h.chosen[name]
	all := h.changed[name]
	v.mu.Unlock()

	kept := readable(all)
	soft := hasSoftDeleted(all)
	if !known && (len(kept) > 1 || soft) {
		if id, err = v.authentic(ctx, kept); err != nil {
			return "", err
		}
		v.mu.Lock()
		h.chosen[name] = id
		if id == "" && soft {
			h.softDeleted[name] = true
		}
		v.mu.Unlock()
	}

	if len(kept) == 0 {
		return "", nil
	}
	return pick(kept, id).ID, nil
}

// authentic returns the ID of the newest authentic version of an object, or "". If the key of an encrypted archive
// is missing, it returns the newest one that is intact otherwise.
func (v *versions) authentic(ctx context.Context, kept []bucket.Version) (string, error) {
	reader := *v.archive
	for {
		keyed := false
		for _, version := range kept {
			err := reader.authenticate(ctx, &onlyVersion{v, version.Name, version.ID})
			if err == nil {
				return version.ID, nil
			}
			if !isDamage(err) && !errors.As(err, new(*formatError)) {
				return "", err
			}
			keyed = keyed || errors.Is(err, ErrKey)
		}

		if !keyed || reader.Key.Encrypts() || reader.Key.ignoresSeals || v.strict {
			return "", nil
		}
		if kept[0].Name != nextName {
			if _, err := reader.readNext(ctx, nil); err == nil { // no key is needed
				return "", nil
			}
		}
		reader.Key.ignoresSeals = true
	}
}

// onlyVersion is a bucket with a single version of one object.
type onlyVersion struct {
	*versions
	name, id string
}

func (o *onlyVersion) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if name == o.name {
		return o.GetVersion(ctx, name, o.id)
	}
	return o.versions.Get(ctx, name)
}

// authenticate returns ErrForged if no archiver wrote this version of an object under its name.
func (a *Archive) authenticate(ctx context.Context, version *onlyVersion) error {
	one := *a
	one.Bucket = version
	one.Cache = ""
	parts := strings.Split(version.name, "/")
	folder := &Folder{Line: parts[0]}
	if len(parts) > 1 {
		folder.Name = parts[1]
	}

	file := path.Base(version.name)
	switch {
	case file == nextName && len(parts) == 1:
		_, err := one.readNext(ctx, nil)
		return err
	case file == nextName:
		_, err := one.readNext(ctx, &Origin{Line: folder.Line})
		return err
	case file == baseName:
		_, err := one.ReadBase(ctx, folder)
		return err
	case file == snapshotName:
		return one.checkSnapshot(ctx, folder)
	case changePattern.MatchString(file):
		_, err := one.fetchChanges(ctx, folder, file)
		return err
	case parts[0]+"/" == pkiFolder:
		if v, ok := parsePKI(file); ok {
			_, err := one.GetPKI(ctx, v)
			return err
		}
	}
	return nil
}

// endLost marks timelines as continued if all of their snapshots were deleted in the store, and another timeline is
// still there, or was begun in the emptied store: its archiver has begun it because of the loss.
func (s lister) endLost(ctx context.Context, lines []*Line) {
	v, is := s.Bucket.(*versions)
	if !is {
		return
	}

	isLost := func(l *Line) bool {
		v.mu.Lock()
		defer v.mu.Unlock()
		return !slices.ContainsFunc(l.Bases, func(f *Folder) bool {
			all := v.of(f.path("")).changed[f.path(baseName)]
			return f.listed != onlyName && (len(all) == 0 || !all[0].Deleted)
		})
	}

	open := slices.DeleteFunc(slices.Clone(lines), func(l *Line) bool { return l.continued || len(l.Bases) == 0 })
	if slices.ContainsFunc(open, func(l *Line) bool { return !isLost(l) }) {
		for _, l := range open {
			l.continued = isLost(l)
		}
		return
	}

	if len(open) < 2 {
		return
	}
	if first, err := s.readNext(ctx, nil); err == nil && first.Line <= open[len(open)-1].Name { // after an error, the user has to choose
		for _, l := range open {
			l.continued = l.Name < first.Line
		}
	}
}
