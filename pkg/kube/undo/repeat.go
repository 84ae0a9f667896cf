package undo

import (
	"cmp"
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// BeforeMistake is like Before, for a snapshot of the current state of the cluster. It does not take a repair for the
// mistake: a write of an earlier undo, or another write that returns an object to an earlier state, unless undo has
// reverted that state. If the history ends with repairs, it returns the moment that it would have returned before them. So a
// second undo changes nothing, and an interrupted one is continued. If that moment would revert one of the repairs, it
// returns the revision of the index.
func (s Snapshot) BeforeMistake(ctx context.Context, want Selection) (Moment, error) {
	edits, err := s.edits(ctx, want)
	if err != nil {
		return Moment{}, err
	}

	want.repairs = map[editID]bool{}
	for _, e := range edits {
		want.repairs[e.editID] = e.repairs
	}
	now, nowErr := s.Before(ctx, want)

	repairs := lastRepairs(edits)
	if len(repairs) == 0 {
		return now, nowErr
	}

	want.until = repairs[0].revision - 1
	m, err := s.Before(ctx, want)
	if err != nil {
		return Moment{}, err
	}
	if nowErr == nil && now.Revision == m.Revision { // it also knows which objects have come back
		m = now
	}
	if m.Deleted {
		return m, nil
	}

	if revertsAny(m.Revision, repairs) {
		m = Moment{Revision: s.Index.Revision}
	}
	if last := repairs[len(repairs)-1]; !last.creates {
		m.Repair = last.revision
		m.RepairInDoubt = !last.byUndo
	}
	return m, nil
}

// editID identifies a write of an object.
type editID struct {
	kubeobject.Path
	revision int64
}

// edit is a deletion, a change of the fields that users write, or a creation that repairs a deletion.
type edit struct {
	editID
	repairs  bool    // undo has made it, or it returns the object to an earlier state that undo has not reverted
	byUndo   bool    // undo has made it
	creates  bool    // the object did not exist before
	made     bool    // a controller recreates the object
	versions []stage // of the object, the oldest first, up to this edit
}

// stage is the content of an object from a revision on.
type stage struct {
	from int64
	digest
	reverted bool // undo has replaced it
}

// edits returns the edits of the selected objects, the oldest first.
func (s Snapshot) edits(ctx context.Context, want Selection) (all []edit, err error) {
	histories := map[kubeobject.Path][]historyEntry{} // the last entry first
	err = s.Index.History(ctx, func(e kubeobject.Entry, deleted bool) error {
		if e.Mod <= s.Index.Revision && !e.Foreign && want.Wanted(e.Path) && !isFleeting(e.Resource) {
			histories[e.Path] = append(histories[e.Path], historyEntry{e, deleted})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	for _, history := range histories {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if history[0].Mod <= s.Index.Compacted {
			continue
		}
		edits, err := s.editsOf(history, want)
		if err != nil {
			return nil, err
		}
		all = append(all, edits...)
	}
	slices.SortFunc(all, func(a, b edit) int { return cmp.Compare(a.revision, b.revision) })
	return all, nil
}

type historyEntry struct {
	kubeobject.Entry
	deleted bool
}

// editsOf returns the edits in the history of one object. It returns none if no version has the selected labels, and skips
// versions that cannot be decoded.
func (s Snapshot) editsOf(history []historyEntry, want Selection) (edits []edit, _ error) {
	var versions []stage
	var was *unstructured.Unstructured // nil: it does not exist, or is being deleted
	selected := !want.byLabels()

	for _, e := range slices.Backward(history) {
		var is *unstructured.Unstructured
		if !e.deleted {
			o, err := s.stateOf(e.Entry)
			if kubeobject.IsOfValue(err) {
				continue
			}
			if err != nil {
				return nil, err
			}
			selected = selected || want.Labels.Matches(labels.Set(o.GetLabels()))
			if o.GetDeletionTimestamp() == nil {
				is = o
			}
		}

		id := editID{e.Path, e.Mod}
		switch {
		case is == nil && was != nil:
			edits = append(edits, edit{editID: id, made: !isWorthRestoring(was)})
		case is != nil:
			now := digestOf(is)
			if was != nil && now == versions[len(versions)-1].digest {
				break
			}
			byUndo := isByUndo(was, is)
			if byUndo && was != nil {
				versions[len(versions)-1].reverted = true
			}
			repairs := byUndo || isEarlierState(now, versions)
			versions = append(versions, stage{from: e.Mod, digest: now})
			if e.Mod > s.Index.Compacted && (repairs || was != nil) {
				edits = append(edits, edit{editID: id, repairs: repairs, byUndo: byUndo, creates: was == nil, made: !isWorthRestoring(is), versions: versions})
			}
		}
		was = is
	}

	if !selected {
		return nil, nil
	}
	return edits, nil
}

// isEarlierState reports whether an object has had this content, and undo has not reverted it the last time.
func isEarlierState(content digest, versions []stage) bool {
	for _, earlier := range slices.Backward(versions) {
		if earlier.digest == content {
			return !earlier.reverted
		}
	}
	return false
}

// isByUndo reports whether undo has written the version is. was is the previous version, or nil. This also recognizes a repair
// that a webhook has altered, or whose earlier state was compacted.
func isByUndo(was, is *unstructured.Unstructured) bool {
	var known []metav1.ManagedFieldsEntry
	if was != nil {
		known = was.GetManagedFields()
	}
	return slices.ContainsFunc(is.GetManagedFields(), func(now metav1.ManagedFieldsEntry) bool {
		return isOwn(now) && !slices.ContainsFunc(known, func(old metav1.ManagedFieldsEntry) bool {
			return sameManager(old, now) && old.Time.Equal(now.Time)
		})
	})
}

// lastRepairs returns the repairs after the last other edit. Objects of controllers only count if no others were edited.
func lastRepairs(edits []edit) []edit {
	if byUsers := slices.DeleteFunc(slices.Clone(edits), func(e edit) bool { return e.made }); len(byUsers) > 0 {
		edits = byUsers
	}
	first := len(edits)
	for first > 0 && edits[first-1].repairs {
		first--
	}
	return edits[first:]
}

// revertsAny reports whether an object had other content at a revision than after its last repair.
func revertsAny(revision int64, repairs []edit) bool {
	last := map[kubeobject.Path][]stage{}
	for _, e := range repairs {
		last[e.Path] = e.versions
	}

	for _, versions := range last {
		later, _ := slices.BinarySearchFunc(versions, revision+1, func(c stage, revision int64) int { return cmp.Compare(c.from, revision) })
		if later > 0 && versions[later-1].digest != versions[len(versions)-1].digest {
			return true
		}
	}
	return false
}
