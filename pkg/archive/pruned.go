package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// prunedFolder contains empty objects that record what prune has deleted. Their names end with an HMAC, because
// somebody who deletes objects could also create such names. Without the key of the archive, a name proves nothing.
//
//	LINE/BASE.HMAC             prune has deleted objects of this base: all, unless there is a record of the next kind
//	LINE/BASE.changes-TO.HMAC  it has deleted the changes up to revision TO, and keeps the snapshot
//	LINE/BASE.all-TO.HMAC      it has deleted them, and the snapshot
//
// Released programs only know the first kind. They take the objects that are left for all that there should be.
const prunedFolder = "pruned/"

const (
	prunedChanges = "changes"
	prunedAll     = "all"
)

// pruning summarizes the records of a base.
type pruning struct {
	thinned bool  // prune has deleted the changes
	all     bool  // there is a record of the third kind
	to      int64 // the last revision of the hole; 0: unknown
}

// deleted reports whether prune has given up the snapshot.
func (p pruning) deleted() bool { return p.all || !p.thinned }

// deleted reports whether prune has given up the snapshot of a folder. Its objects may still exist.
func (l *Line) deleted(f *Folder) bool {
	p, is := l.prunings[f.Name]
	return is && p.deleted()
}

func (k Key) prunedName(record string) string {
	return fmt.Sprintf("%s.%x", record, k.mac("pruned", []byte(record))[:16])
}

// recordNames returns the name of the record of the first kind for a base. Unless kind is "", the name of one of that
// kind comes before it.
func (k Key) recordNames(f *Folder, kind string, to int64) (names []string) {
	record := f.Line + "/" + f.Name
	if kind != "" {
		names = append(names, prunedFolder+k.prunedName(fmt.Sprintf("%s.%s-%d", record, kind, to)))
	}
	return append(names, prunedFolder+k.prunedName(record))
}

// note stores the records of recordNames.
func (a *Archive) note(ctx context.Context, f *Folder, kind string, to int64) error {
	for _, name := range a.Key.recordNames(f, kind, to) {
		err := a.Bucket.Put(ctx, name, strings.NewReader(""), 0)
		if err != nil && !errors.Is(err, bucket.ErrExists) {
			return err
		}
	}
	return nil
}

// parsePrunings summarizes the authentic records of a timeline, by the name of the folder.
func (k Key) parsePrunings(line string, names []string) map[string]pruning {
	all := map[string]pruning{}
	for _, name := range names {
		name = strings.TrimPrefix(name, prunedFolder)
		record := strings.TrimSuffix(name, path.Ext(name))
		if k.Encrypts() && !k.notRecipient && name != k.prunedName(record) {
			continue
		}
		folder := strings.TrimPrefix(record, line+"/")
		kind, number, _ := strings.Cut(strings.TrimPrefix(path.Ext(folder), "."), "-")
		var to int64
		if kind == prunedChanges || kind == prunedAll {
			to, _ = strconv.ParseInt(number, 10, 64)
			folder = strings.TrimSuffix(folder, path.Ext(folder))
		}
		if _, ok := parseFolder(line, folder); ok {
			p := all[folder]
			all[folder] = pruning{p.thinned || kind == prunedChanges, p.all || kind == prunedAll, max(p.to, to)}
		}
	}
	return all
}

// readPrunings reads the records of a timeline. With again, it lists them again.
func (a *Archive) readPrunings(ctx context.Context, l *Line, again bool) (err error) {
	store, err := a.Bucket, bucket.ErrNoVersions
	if v, is := store.(*versions); is {
		store = v.Versioned
		l.prunings, err = v.pruned(ctx, l.Name, again)
	}
	if errors.Is(err, bucket.ErrNoVersions) {
		var names []string
		names, err = listNames(ctx, store, prunedFolder+l.Name+"/")
		l.prunings = a.Key.parsePrunings(l.Name, names)
	}
	for _, f := range slices.Concat(l.Bases, l.Unfinished) {
		f.thinned = l.prunings[f.Name].thinned
	}
	return err
}

// listNames returns the names of the objects and folders in a folder.
func listNames(ctx context.Context, store bucket.Bucket, folder string) (names []string, err error) {
	for e, err := range store.List(ctx, folder, "") {
		if err != nil {
			return nil, err
		}
		names = append(names, e.Name)
	}
	return names, nil
}

// recorded returns the folders that have a record, oldest first. They are not listed, and may not exist.
func (l *Line) recorded() (all []*Folder) {
	for _, name := range slices.Sorted(maps.Keys(l.prunings)) {
		f, _ := parseFolder(l.Name, name)
		f.thinned = l.prunings[name].thinned
		all = append(all, f)
	}
	return all
}

// pruned returns the records of a timeline. A record counts even if it was deleted itself.
func (v *versions) pruned(ctx context.Context, line string, again bool) (map[string]pruning, error) {
	v.lock()
	all, known := v.prunings[line]
	v.mu.Unlock()
	if known && !again {
		return all, nil
	}
	records, err := v.list(ctx, prunedFolder+line+"/", "")
	if err != nil {
		return nil, err
	}
	names := make([]string, len(records))
	for i, r := range records {
		names[i] = r.Name
	}
	all = v.archive.Key.parsePrunings(line, names)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.prunings[line] = all
	return all, nil
}

// withoutPruned is list without the versions that prune has deleted. A record does not hide objects that still
// exist: the store may have refused to delete them.
func (v *versions) withoutPruned(ctx context.Context, folder, after string) ([]bucket.Version, error) {
	line, base, _ := strings.Cut(strings.TrimSuffix(folder, "/"), "/")
	if _, _, ok := parseName(line, linePattern); !ok {
		return v.list(ctx, folder, after)
	}
	prunings, err := v.pruned(ctx, line, base == "")
	if err != nil {
		return nil, err
	}
	if p, is := prunings[base]; is {
		return v.remainder(ctx, folder, after, p)
	}
	all, err := v.list(ctx, folder, after)
	if err != nil || base != "" || len(prunings) == 0 {
		return all, err
	}
	current, err := listNames(ctx, v.Versioned, folder)
	return slices.DeleteFunc(all, func(e bucket.Version) bool {
		p, is := prunings[path.Base(e.Name)]
		_, exists := slices.BinarySearch(current, e.Name)
		return is && p.deleted() && !exists
	}), err
}

// remainder lists the objects that prune has left in a folder, and the versions of a snapshot that it keeps. It does
// not list the versions of the segments, which stores keep for months.
func (v *versions) remainder(ctx context.Context, folder, after string, p pruning) (all []bucket.Version, err error) {
	for e, err := range v.Versioned.List(ctx, folder, after) {
		if err != nil {
			return nil, err
		}
		if p.deleted() || e.Name < folder+afterChanges {
			all = append(all, bucket.Version{Entry: e})
		}
	}
	if p.deleted() {
		return all, nil
	}
	kept, err := v.list(ctx, folder, folder+afterChanges)
	return append(all, kept...), err
}
