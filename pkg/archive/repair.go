package archive

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Repair makes the authentic versions of all objects that were overwritten or deleted the newest ones again, and
// returns the names of these objects. With dry, it only finds them. It returns bucket.ErrNoVersions if the store
// keeps no versions, or does not return them to this user. If the key turns out to be missing or wrong after
// soft-deleted objects were undeleted, it returns the names together with the error.
// After an interruption, another call brings back the remaining objects.
func (a *Archive) Repair(ctx context.Context, dry bool, p Progress) (names []string, err error) {
	return (&repair{Archive: a, progress: orSilent(p)}).run(ctx, dry)
}

// repair works on a few folders at a time, because the versions of all objects may not fit into memory.
type repair struct {
	*Archive
	store    *versions
	progress Progress
	pruned   bool // it also brings back what prune has deleted

	mu        sync.Mutex
	names     []string // of lost objects
	harmed    []string // folders with these objects
	size      int64    // of these objects in bytes; 0: unknown
	undeleted bool
}

func (r *repair) run(ctx context.Context, dry bool) (names []string, err error) {
	a := r.Archive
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

	r.store = v
	v.strict = true
	v.withPruned = r.pruned
	folders, err := r.begin(ctx)
	if err != nil {
		return nil, err
	}

	if err := r.find(ctx, folders, !dry); err != nil {
		return nil, err
	}
	names = inOrder(r.names)
	if dry {
		return names, nil
	}

	if r.undeleted {
		r.size = 0
		if _, err := r.begin(ctx); err != nil {
			return names, err
		}
	}

	if r.pruned {
		if err := a.voidEmptied(ctx); err != nil {
			return nil, err
		}
	}

	if err := r.bringBack(ctx); err != nil {
		return nil, err
	}
	a.Bucket = v.Versioned // the objects are there again
	return names, r.join(ctx)
}

// begin returns all folders of the archive. It returns an error if the key cannot authenticate their objects.
func (r *repair) begin(ctx context.Context) ([]string, error) {
	r.store.forget()
	r.Key.notRecipient = false
	r.Admit(ctx) // again after Undelete, because a key that was added needs a snapshot

	lines, err := r.lister().withEmptied().list(ctx, lister.last)
	if err != nil {
		return nil, err
	}

	sealed, err := r.checksSeals(ctx, basesOf(lines))
	if err != nil {
		return nil, err
	}
	if !sealed && len(r.SoftDeleted()) == 0 { // otherwise, there may be nothing yet to compare the key with
		return nil, r.Key.sealError()
	}

	folders := []string{"", pkiFolder, drillFolder, policiesFolder}
	for _, l := range lines {
		folders = append(folders, l.Name+"/", prunedFolder+l.Name+"/")
	}
	for _, f := range foldersOf(lines) {
		folders = append(folders, f.path(""))
	}
	return folders, nil
}

// look lists a folder. It returns the versions to bring back, and the objects that have to be undeleted first.
func (r *repair) look(ctx context.Context, folder string, count func(bytes int64)) (lost []bucket.Version, soft []string, err error) {
	v := r.store
	entries, err := v.entries(ctx, folder, "")
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		count(e.Size)
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	h := v.of(folder)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(h.lost()))) {
		if kept := readable(h.changed[name]); len(kept) > 0 {
			lost = append(lost, pick(kept, h.chosen[name]))
		}
	}

	if strings.Count(folder, "/") > 1 { // free the memory for the segments of a base
		delete(v.folders, folder)
	}
	return lost, slices.Sorted(maps.Keys(h.softDeleted)), nil
}

// find collects the lost objects. With undelete, it makes soft-deleted ones readable.
func (r *repair) find(ctx context.Context, folders []string, undelete bool) error {
	r.progress.Start("looking for lost objects", 0)
	defer r.progress.Finish()
	return task.UntilError(ctx, daysAtOnce, folders, func(ctx context.Context, folder string) error {
		lost, soft, err := r.look(ctx, folder, r.progress.Add)
		if err != nil {
			return err
		}
		if len(lost)+len(soft) == 0 {
			return nil
		}

		store, canUndelete := r.store.Versioned.(undeleter)
		undeleting := undelete && canUndelete && len(soft) > 0
		if undeleting {
			err = each(ctx, soft, store.Undelete)
		}

		r.mu.Lock()
		defer r.mu.Unlock()
		for _, version := range lost {
			r.names = append(r.names, version.Name)
			r.size += version.Size
		}
		r.names = append(r.names, soft...)
		r.harmed = append(r.harmed, folder)
		r.undeleted = r.undeleted || undeleting
		return err
	})
}

// undeleter is a bucket in a store with soft delete.
type undeleter interface {
	Undelete(ctx context.Context, name string) error
}

// bringBack makes the authentic versions the newest ones. Readers ignore a base without its description, so the
// descriptions come last.
func (r *repair) bringBack(ctx context.Context) error {
	r.progress.Start("bringing them back", r.size)
	defer r.progress.Finish()
	makeCurrent := func(ctx context.Context, v bucket.Version) error {
		defer r.progress.Add(v.Size)
		return r.store.MakeCurrent(ctx, v.Name, v.ID)
	}

	var descriptions []bucket.Version
	slices.Sort(r.harmed)
	for folders := range slices.Chunk(r.harmed, daysAtOnce) {
		var objects []bucket.Version
		err := each(ctx, folders, func(ctx context.Context, folder string) error {
			lost, _, err := r.look(ctx, folder, func(int64) {})
			r.mu.Lock()
			defer r.mu.Unlock()
			for _, v := range lost {
				if path.Base(v.Name) == baseName {
					descriptions = append(descriptions, v)
				} else {
					objects = append(objects, v)
				}
			}
			return err
		})
		if err != nil {
			return err
		}

		if err := each(ctx, objects, makeCurrent); err != nil {
			return err
		}
	}

	return each(ctx, descriptions, makeCurrent)
}

// inOrder sorts objects by name, with the descriptions of bases last.
func inOrder(names []string) []string {
	rank := func(name string) int { return strings.Count(path.Base(name), baseName) }
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a, b)) })
	return names
}

// joined is the reason in the links that join stores.
const joined = "its objects were gone from the store"

// join records which timeline follows a repaired one. While the objects were gone, archivers have begun new timelines
// that do not name it, and two newest timelines would stop them.
func (r *repair) join(ctx context.Context) error {
	lines, err := r.lister().list(ctx, lister.last)
	if err != nil {
		return err
	}

	open := slices.DeleteFunc(lines, func(l *Line) bool { return l.continued || len(l.Bases) == 0 })
	for i, l := range open[:max(0, len(open)-1)] {
		if err := r.lister().at(ctx, l); err != nil {
			return err
		}

		first, err := r.listerAt(beginning()).baseAfter(ctx, open[i+1], "")
		if err != nil {
			return err
		}
		next, err := r.ReadBase(ctx, first)
		if err != nil {
			return err
		}

		_, _, _, end := l.Ends()
		next.Continues = &Origin{Line: l.Name, Revision: end, Why: joined}
		object, err := r.Key.seal(next)
		if err == nil {
			err = r.Bucket.Put(ctx, nextAfter(next.Continues), bytes.NewReader(object), int64(len(object)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
