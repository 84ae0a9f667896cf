package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// prunedFolder contains empty objects that record what prune has deleted. Their names end with an HMAC, because
// an attacker who deletes objects could also create such names. Without the key of the archive, a name proves nothing.
//
//	LINE/BASE.HMAC             prune has deleted objects of this base: all, unless there is a record of the next kind
//	LINE/BASE.changes-TO.HMAC  it has deleted the changes up to revision TO, and keeps the snapshot
//	LINE/BASE.all-TO.HMAC      it has deleted them, and the snapshot
//	LINE/BASE.back-0.HMAC      the objects were brought back
//
// The first releases only know the first kind. They take the objects that are left for all that there should be.
//
// Records are never deleted. To take them back, a new round begins, whose records have _ROUND after BASE. Only the
// last round of a base counts.
const prunedFolder = "pruned/"

// The kinds of records, in the order of the table at prunedFolder.
const (
	prunedPlain   = ""
	prunedChanges = "changes"
	prunedAll     = "all"
	broughtBack   = "back"
)

// pruning summarizes the records of a base.
type pruning struct {
	thinned bool  // prune has deleted the changes
	all     bool  // there is a record of the kind prunedAll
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

// hasSeal reports whether prunedName has returned a name. Without the key of the archive, it accepts every name.
func (k Key) hasSeal(name string) bool {
	return !k.Encrypts() || k.notRecipient || name == k.prunedName(strings.TrimSuffix(name, path.Ext(name)))
}

// record is an object in prunedFolder.
type record struct {
	name  string
	round int
	kind  string
	to    int64 // the last revision of the hole; 0: unknown
}

// records are the records of one folder, in the order in which they must be stored. The plain one is the last
// of its round, because alone it would mean that the snapshot is deleted.
type records []record

// round returns the number of the last round.
func (all records) round() (last int) {
	for _, r := range all {
		last = max(last, r.round)
	}
	return last
}

// inForce returns the records of deletions that were not taken back.
func (all records) inForce() records {
	return where(all, func(r record) bool { return r.round == all.round() && r.kind != broughtBack })
}

func (all records) merged() (p pruning) {
	for _, r := range all.inForce() {
		p.thinned = p.thinned || r.kind == prunedChanges
		p.all = p.all || r.kind == prunedAll
		p.to = max(p.to, r.to)
	}
	return p
}

// deleted reports whether prune has given up the snapshot.
func (all records) deleted() bool { return len(all.inForce()) > 0 && all.merged().deleted() }

// sealRecord returns r with its name for a folder.
func (k Key) sealRecord(f *Folder, r record) record {
	name := f.Line + "/" + f.Name
	if r.round > 0 {
		name += fmt.Sprint("_", r.round)
	}
	if r.kind != prunedPlain {
		name += fmt.Sprintf(".%s-%d", r.kind, r.to)
	}
	r.name = prunedFolder + k.prunedName(name)
	return r
}

// newRecords returns the records that give a folder a record of this kind, in the order in which they must be stored.
// to is the last revision of the hole.
func (k Key) newRecords(f *Folder, kind string, to int64) records {
	round := f.records.round()
	snapshotIsBack := kind == prunedChanges && f.records.deleted()
	if kind == broughtBack || snapshotIsBack {
		round++ // revokes the earlier records
	}

	plain := k.sealRecord(f, record{round: round, kind: prunedPlain})
	detailed := k.sealRecord(f, record{round: round, kind: kind, to: to})
	switch kind {
	case prunedPlain:
		return records{plain}
	case broughtBack: // a plain record would mark the folder as deleted again
		return records{detailed}
	default:
		// The first releases only know the plain record. It comes last, because alone it would mean that the snapshot
		// is deleted.
		return records{detailed, plain}
	}
}

// putRecords stores the records of newRecords.
func (a *Archive) putRecords(ctx context.Context, f *Folder, kind string, to int64) error {
	for _, r := range a.Key.newRecords(f, kind, to) {
		if err := putEmpty(ctx, a.Bucket, r.name); err != nil {
			return err
		}
	}
	return nil
}

var recordPattern = regexp.MustCompile(`^(.{49})(?:_(\d{1,9}))?(?:\.(changes|all|back)-(\d+))?\.\w+$`)

// listRecords returns the authentic records of a timeline by folder, from the folder with the name first on.
func listRecords(ctx context.Context, store bucket.Bucket, k Key, line, first string) (map[string]records, error) {
	folder := prunedFolder + line + "/"
	after := ""
	if first != "" {
		after = folder + first
	}
	names, err := namesEverStored(ctx, store, folder, after)
	if err != nil {
		return nil, err
	}
	return k.parseRecords(line, names), nil
}

// parseRecords returns the authentic records among the names of objects, by folder.
func (k Key) parseRecords(line string, names []string) map[string]records {
	folder := prunedFolder + line + "/"
	all := map[string]records{}
	for _, name := range names {
		parts := recordPattern.FindStringSubmatch(strings.TrimPrefix(name, folder))
		if parts == nil || !k.hasSeal(strings.TrimPrefix(name, prunedFolder)) {
			continue
		}
		if _, ok := parseFolder(line, parts[1]); ok {
			r := record{name: name, kind: parts[3]}
			r.round, _ = strconv.Atoi(parts[2]) // 0 if it is missing
			r.to, _ = strconv.ParseInt(parts[4], 10, 64)
			all[parts[1]] = append(all[parts[1]], r)
		}
	}

	order := []string{broughtBack, prunedAll, prunedChanges, prunedPlain}
	for _, some := range all {
		slices.SortFunc(some, func(a, b record) int {
			return cmp.Or(a.round-b.round, slices.Index(order, a.kind)-slices.Index(order, b.kind))
		})
	}
	return all
}

// namesEverStored returns the names in a folder that follow after. If versions are used, it includes deleted objects: a
// record counts even if it was deleted itself.
func namesEverStored(ctx context.Context, store bucket.Bucket, folder, after string) (names []string, err error) {
	if v, is := store.(*versions); is {
		all, err := v.list(ctx, folder, after)
		for _, version := range all {
			names = append(names, version.Name)
		}
		store = v.Versioned
		if !errors.Is(err, bucket.ErrNoVersions) {
			return slices.Compact(names), err
		}
	}

	for e, err := range store.List(ctx, folder, after) {
		if err != nil {
			return nil, err
		}
		names = append(names, e.Name)
	}
	return names, nil
}

// readRecords reads the records of a timeline. With again, it lists them again.
func (a *Archive) readRecords(ctx context.Context, l *Line, again bool) (err error) {
	var all map[string]records
	if v, is := a.Bucket.(*versions); is {
		v.lock()
		again = again || v.none != nil || v.withPruned // otherwise the list of the timeline has just read them
		v.mu.Unlock()
		all, err = v.recordsOf(ctx, l.Name, again)
	} else {
		all, err = listRecords(ctx, a.Bucket, a.Key, l.Name, "")
	}

	l.records = nil
	l.prunings = nil
	for name, some := range all {
		l.setRecords(name, some)
	}
	for _, f := range l.folders() {
		l.applyRecords(f)
	}
	return err
}

// setRecords replaces the records of the folder with a name.
func (l *Line) setRecords(name string, all records) {
	if l.records == nil {
		l.records = map[string]records{}
		l.prunings = map[string]pruning{}
	}
	l.records[name] = all
	l.prunings[name] = all.merged()
	if len(all.inForce()) == 0 {
		delete(l.prunings, name)
	}
}

func (l *Line) applyRecords(f *Folder) {
	f.records = l.records[f.Name]
	f.thinned = l.prunings[f.Name].thinned
}

// unlisted returns the folder with a valid name, with its records. It may not exist.
func (l *Line) unlisted(name string) *Folder {
	f, _ := parseFolder(l.Name, name)
	l.applyRecords(f)
	return f
}

// recorded returns the folders that have a record, oldest first. They are not listed, and may not exist.
func (l *Line) recorded() (all []*Folder) {
	for _, name := range slices.Sorted(maps.Keys(l.prunings)) {
		all = append(all, l.unlisted(name))
	}
	return all
}
