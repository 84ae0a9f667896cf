package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// UseVersions makes the archive readable after its objects were overwritten or deleted in the store, provided that
// the store keeps earlier versions. Archivers write each object once, and only Delete deletes any. So other
// changes were made by somebody else, and the newest authentic version is the right one.
//
// It is for readers. Archivers must see the same objects as all others.
func (a *Archive) UseVersions() {
	if b, is := a.Bucket.(bucket.Versioned); is {
		v := &versions{Versioned: b, archive: a}
		v.forget()
		a.Bucket = v
	}
}

// Lost returns the objects that were overwritten or deleted, as far as the archive was read, sorted by name. The
// archive reads earlier versions of them.
func (a *Archive) Lost() (names []string) {
	v, is := a.Bucket.(*versions)
	if !is {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for name, all := range v.changed {
		if id := v.chosen[name]; id != "" && id != all[0].ID || all[0].Deleted && len(readable(all)) > 0 && !v.softDeleted[name] {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// SoftDeleted returns the objects that were overwritten or deleted, and whose earlier versions can only be read after
// Repair, as far as the archive was read, sorted by name.
func (a *Archive) SoftDeleted() []string {
	v, is := a.Bucket.(*versions)
	if !is {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Sorted(maps.Keys(v.softDeleted))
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

	mu          sync.Mutex
	none        error                       // why the store returns no versions; nil: it does
	key         Key                         // with which the following fields were determined
	listed      map[string]bool             // folders
	plain       map[string]bool             // folders that Delete has begun to delete: only their current objects count
	changed     map[string][]bucket.Version // of objects that were overwritten or deleted, the newest first
	chosen      map[string]string           // ID of the authentic version, by object; "": none is authentic
	softDeleted map[string]bool             // objects of which only a soft-deleted version can be authentic
}

// forget discards what is known about the objects.
func (v *versions) forget() {
	v.listed, v.plain, v.softDeleted = map[string]bool{}, map[string]bool{}, map[string]bool{}
	v.changed, v.chosen = map[string][]bucket.Version{}, map[string]string{}
}

// lock locks v. If the archive has another key now, other versions may be authentic.
func (v *versions) lock() {
	v.mu.Lock()
	if key := v.archive.Key; !bytes.Equal(key.secret, v.key.secret) || key.notRecipient != v.key.notRecipient {
		v.key = key
		v.forget()
	}
}

// readable returns the versions that have content which can be read.
func readable(all []bucket.Version) []bucket.Version {
	return slices.DeleteFunc(slices.Clone(all), func(v bucket.Version) bool { return v.Deleted || v.SoftDeleted })
}

// List implements bucket.Bucket. A caller that only wants names after another one follows the archive, and has read
// the others before.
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
	v.lock()
	none := v.none != nil || v.plain[folder]
	v.mu.Unlock()
	if none || after != "" {
		return nil, bucket.ErrNoVersions
	}
	all, err := v.Versions(ctx, folder)
	if errors.Is(err, bucket.ErrNoVersions) {
		v.mu.Lock()
		v.none = err
		v.mu.Unlock()
	}
	if err != nil {
		return nil, err
	}
	pruned, err := v.pruned(ctx, folder)
	if err != nil {
		return nil, err
	}
	objects := v.note(folder, all)
	var entries []bucket.Entry
	for _, same := range objects {
		name := same[0].Name
		if pruned[name] {
			continue
		}
		id := same[0].ID
		if len(same) > 1 {
			if id, err = v.choose(ctx, name); err != nil {
				return nil, err
			}
		}
		if i := slices.IndexFunc(same, func(v bucket.Version) bool { return v.ID == id && !v.Deleted }); i >= 0 {
			entries = append(entries, same[i].Entry)
		}
	}
	return entries, nil
}

// note remembers which objects have several versions, and returns the versions by object.
func (v *versions) note(folder string, all []bucket.Version) (objects [][]bucket.Version) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.listed[folder] = true
	for i, version := range all {
		if i > 0 && version.Name == all[i-1].Name {
			last := len(objects) - 1
			objects[last] = append(objects[last], version)
			v.changed[version.Name] = objects[last]
		} else {
			objects = append(objects, []bucket.Version{version})
		}
	}
	return objects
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
	folder := name[:strings.LastIndexByte(name, '/')+1]
	v.lock()
	listed := v.listed[folder]
	v.mu.Unlock()
	if !listed {
		if _, err := v.entries(ctx, folder, ""); err != nil && !errors.Is(err, bucket.ErrNoVersions) {
			return "", err
		}
	}
	v.mu.Lock()
	id, known := v.chosen[name]
	kept := readable(v.changed[name])
	soft := slices.ContainsFunc(v.changed[name], func(v bucket.Version) bool { return v.SoftDeleted })
	v.mu.Unlock()
	if !known && (len(kept) > 1 || soft) {
		if id, err = v.authentic(ctx, kept); err != nil {
			return "", err
		}
		v.mu.Lock()
		if v.chosen[name] = id; id == "" && soft {
			v.softDeleted[name] = true
		}
		v.mu.Unlock()
	}
	if id == "" && len(kept) > 0 {
		id = kept[len(kept)-1].ID // if none can be authenticated, the first one is most likely the archiver's
	}
	return id, nil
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
	parts := strings.Split(version.name, "/")
	folder := &Folder{Line: parts[0]}
	if len(parts) > 1 {
		folder.Name = parts[1]
	}
	switch file := path.Base(version.name); {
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

// checkSnapshot returns ErrForged unless the snapshot of a base is the one in its description. It needs no reading
// key.
func (a *Archive) checkSnapshot(ctx context.Context, f *Folder) error {
	b, err := a.ReadBase(ctx, f)
	if err != nil {
		return err
	}
	return a.checkDigest(ctx, f, b)
}

// checkDigest returns ErrForged unless the snapshot of a base has the digest in b.
func (a *Archive) checkDigest(ctx context.Context, f *Folder, b Base) error {
	object, err := a.get(ctx, f, snapshotName)
	if err != nil {
		return err
	}
	defer object.Close()
	d := newDigester(io.Discard)
	if _, err := io.Copy(d, &countingReader{ctx, object, func(int64) {}}); err != nil {
		return err
	}
	if d.sum() != b.Snapshot {
		return fmt.Errorf("%w: the SHA-256 of %s differs from the one in its description", ErrForged, f.path(snapshotName))
	}
	return nil
}

// endLost marks timelines as continued if all of their snapshots were deleted in the store, and another timeline is
// still there, or was begun in the emptied store: its archiver has begun it because of the loss.
func (a *Archive) endLost(ctx context.Context, lines []*Line) {
	v, is := a.Bucket.(*versions)
	if !is {
		return
	}
	isLost := func(l *Line) bool {
		v.mu.Lock()
		defer v.mu.Unlock()
		return !slices.ContainsFunc(l.Bases, func(f *Folder) bool {
			all := v.changed[f.path(baseName)]
			return len(all) == 0 || !all[0].Deleted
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
	if first, err := a.readNext(ctx, nil); err == nil && first.Line <= open[len(open)-1].Name { // after an error, the user has to choose
		for _, l := range open {
			l.continued = l.Name < first.Line
		}
	}
}

// join records which timeline follows a repaired one. While the objects were gone, archivers have begun new timelines
// that do not name it, and two newest timelines would stop them.
func (a *Archive) join(ctx context.Context) error {
	lines, err := a.list(ctx)
	if err != nil {
		return err
	}
	open := slices.DeleteFunc(lines, func(l *Line) bool { return l.continued || len(l.Bases) == 0 })
	for i := range open[:max(0, len(open)-1)] {
		next, err := a.ReadBase(ctx, open[i+1].Bases[0])
		if err != nil {
			return err
		}
		_, _, _, end := open[i].Ends()
		next.Continues = &Origin{Line: open[i].Name, Revision: end, Why: "its objects were gone from the store"}
		object, err := a.Key.seal(next)
		if err == nil {
			err = a.Bucket.Put(ctx, nextAfter(next.Continues), bytes.NewReader(object), int64(len(object)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Repair makes the authentic versions of all objects that were overwritten or deleted the newest ones again, and
// returns the names of these objects. With dry, it only finds them. It returns bucket.ErrNoVersions if the store
// keeps no versions, or does not return them to this user. If the key turns out to be missing or wrong after
// soft-deleted objects were undeleted, it returns the names together with the error.
func (a *Archive) Repair(ctx context.Context, dry bool) (names []string, err error) {
	if _, is := a.Bucket.(*versions); !is {
		a.UseVersions()
	}
	v, is := a.Bucket.(*versions)
	if !is {
		return nil, bucket.ErrNoVersions
	}
	if _, err := v.Versions(ctx, ""); err != nil {
		return nil, err
	}
	v.strict = true
	v.forget()
	if err := a.findLost(ctx, v); err != nil {
		return nil, err
	}
	names = inOrder(slices.Concat(a.Lost(), a.SoftDeleted()))
	if dry {
		return names, nil
	}
	if soft, is := v.Versioned.(undeleter); is && len(a.SoftDeleted()) > 0 {
		for _, name := range inOrder(a.SoftDeleted()) {
			if err := soft.Undelete(ctx, name); err != nil {
				return nil, err
			}
		}
		v.forget()
		if err := a.findLost(ctx, v); err != nil {
			return names, err
		}
	}
	for _, name := range inOrder(a.Lost()) {
		id, err := v.choose(ctx, name)
		if err == nil {
			err = v.MakeCurrent(ctx, name, id)
		}
		if err != nil {
			return nil, err
		}
	}
	a.Bucket = v.Versioned // the objects are there again
	return names, a.join(ctx)
}

// undeleter is a bucket in a store with soft delete.
type undeleter interface {
	Undelete(ctx context.Context, name string) error
}

// findLost lists all folders of the archive. It returns an error if the key cannot authenticate their objects.
func (a *Archive) findLost(ctx context.Context, v *versions) error {
	a.Key.notRecipient = false
	a.Admit(ctx) // again after Undelete, because a key that was added needs a snapshot
	lines, err := a.list(ctx)
	if err != nil {
		return err
	}
	sealed, err := a.checksSeals(ctx, basesOf(lines))
	if err != nil {
		return err
	}
	if !sealed && len(a.SoftDeleted()) == 0 { // otherwise, there may be nothing yet to compare the key with
		return a.Key.sealError()
	}
	folders := []string{pkiFolder, drillFolder}
	for _, l := range lines {
		folders = append(folders, prunedFolder+l.Name+"/")
	}
	for _, folder := range folders {
		if _, err := v.entries(ctx, folder, ""); err != nil {
			return err
		}
	}
	return nil
}

// inOrder sorts objects in the order in which archivers store them, which Survey relies on: the description of a base
// follows its snapshot, and changes follow each other. Readers ignore a base without its description, so it comes last.
func inOrder(names []string) []string {
	rank := func(name string) int { return strings.Count(path.Base(name), baseName) }
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a, b)) })
	return names
}

// prunedFolder contains an empty object for each base that Delete has deleted. Its name ends with an HMAC, because
// somebody who deletes objects could also create such names. Without the key of the archive, the name proves
// nothing.
const prunedFolder = "pruned/"

// notePruned records that a base is deleted on purpose, if the store may keep its versions.
func (a *Archive) notePruned(ctx context.Context, f *Folder) error {
	if _, is := a.Bucket.(bucket.Versioned); !is {
		return nil
	}
	err := a.Bucket.Put(ctx, prunedFolder+a.Key.prunedName(f.Line+"/"+f.Name), strings.NewReader(""), 0)
	if errors.Is(err, bucket.ErrExists) {
		return nil
	}
	return err
}

// RecordPruned records the bases that are outdated since a time and that only exist as earlier versions, because they
// were deleted without a record: without the key, without the permission to write, or by an earlier program. Readers
// would report them as lost. It returns an error if such bases remain. Call it after Delete.
func (a *Archive) RecordPruned(ctx context.Context, since time.Time) error {
	store, is := a.Bucket.(bucket.Versioned)
	if !is {
		return nil
	}
	reader := &Archive{Bucket: store, Key: a.Key, Line: a.Line}
	reader.UseVersions()
	lines, err := reader.list(ctx)
	if err != nil {
		return err
	}
	sealed, err := reader.checksSeals(ctx, basesOf(lines))
	if err != nil {
		return err
	}
	if !sealed { // such readers accept every record, so look for the versions of what was deleted
		for _, f := range a.deleted {
			if kept, err := store.Versions(ctx, f.path("")); err == nil && len(kept) > 0 {
				return reader.Key.sealError()
			}
		}
		return nil
	}
	lost := slices.Concat(reader.Lost(), reader.SoftDeleted())
	if len(lost) == 0 {
		return nil
	}
	outdated, err := reader.Outdated(ctx, since)
	if err != nil {
		return err
	}
	for _, f := range outdated {
		if slices.Contains(lost, f.path(baseName)) {
			if err := a.notePruned(ctx, f); err != nil {
				return err
			}
		}
	}
	return nil
}

func (k Key) prunedName(folder string) string {
	return fmt.Sprintf("%s.%x", folder, k.mac("pruned", []byte(folder))[:16])
}

// pruned returns the folders directly in a timeline that were deleted on purpose. A record counts even if it was deleted
// itself. It does not hide objects that still exist: the store may have refused to delete them.
func (v *versions) pruned(ctx context.Context, line string) (map[string]bool, error) {
	if _, _, ok := parseName(strings.TrimSuffix(line, "/"), linePattern); !ok {
		return nil, nil
	}
	records, err := v.Versions(ctx, prunedFolder+line)
	if err != nil {
		return nil, err
	}
	found := map[string]bool{}
	for _, record := range records {
		name := strings.TrimPrefix(record.Name, prunedFolder)
		folder := strings.TrimSuffix(name, path.Ext(name))
		if key := v.archive.Key; !key.Encrypts() || key.notRecipient || name == key.prunedName(folder) {
			found[folder+"/"] = true
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	for e, err := range v.Versioned.List(ctx, line, "") {
		if err != nil {
			return nil, err
		}
		if found[e.Name] {
			delete(found, e.Name)
			v.mu.Lock()
			v.plain[e.Name] = true
			v.mu.Unlock()
		}
	}
	return found, nil
}
