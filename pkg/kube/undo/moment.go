package undo

import (
	"cmp"
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

var (
	// ErrUntouched is returned if none of the selected objects was deleted or changed in the available
	// history.
	ErrUntouched = errors.New("no deletion or change was found")
	// ErrForgotten is returned if the objects were deleted before the available history begins.
	ErrForgotten = errors.New("it was deleted too long ago")
)

// Moment is the last revision before objects were deleted or changed.
type Moment struct {
	Revision        int64
	kubeobject.Path      // the object that was deleted or changed, or the first of several
	Deleted         bool // true: deleted; false: changed
	Missing         int  // number of selected objects that exist at Revision and are missing now, without those of controllers
	// Earlier is the number of selected objects that had already been deleted at Revision. Before is the
	// revision that still has most of them.
	Earlier int
	Before  int64
	// Recreated is true if the objects were deleted, and other objects have all their names now.
	Recreated bool
	// Release is NAMESPACE/NAME of the Helm release whose operation was in progress at the deletion or change, or "".
	// Revision is then the last one before that operation.
	Release string
	// Repair is the revision of the last change, if BeforeMistake has ignored it because it is a repair. Otherwise it is 0.
	Repair int64
	// RepairInDoubt is true if another client than undo has made that change, so that it may be the mistake.
	RepairInDoubt bool
}

// Has reports whether the snapshot contains a selected object that was not being deleted, and that a user would miss.
func (s Snapshot) Has(want Selection) bool {
	for e := range s.Index.All() {
		if isFleeting(e.Resource) || !s.selects(want, e) {
			continue
		}
		o, err := s.stateOf(e)
		if err != nil && !want.byLabels() { // it is selected, and may be worth restoring
			return true
		}
		if err == nil && isWorthRestoring(o) {
			return true
		}
	}
	return false
}

// isWorthRestoring reports whether a user would miss an object. That is the case if undo does not skip it, and either
// a user has written it, or it is a PVC with lasting data.
func isWorthRestoring(o *unstructured.Unstructured) bool {
	if reasonToSkip(o) != "" {
		return false
	}
	if kubeobject.IsWritten(o) {
		return true
	}
	// A controller such as a StatefulSet recreates its PVC, but not the data. A PVC that a pod owns is an ephemeral
	// volume, whose data is meant to be deleted with the pod.
	ephemeral := slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Kind == "Pod" })
	return groupKind(o) == "PersistentVolumeClaim" && !ephemeral
}

// Whole reports whether the snapshot has selected objects, and none of their namespaces was being deleted.
func (s Snapshot) Whole(want Selection) (bool, error) {
	within := map[string]bool{}
	for e := range s.Index.All() {
		if e.Foreign || !want.Wanted(e.Path) {
			continue
		}
		within[e.Namespace] = true
		if e.Path == namespaceOf(e.Name) {
			within[e.Name] = true
		}
	}

	for name := range within {
		for _, e := range s.Index.Find(namespaceOf(name).Resource, "", name) {
			m, err := s.Index.Metadata(e)
			if err != nil && !kubeobject.IsOfValue(err) {
				return false, err
			}
			if err == nil && m.DeletionTimestamp != nil {
				return false, nil
			}
		}
	}

	return s.Has(want), nil
}

// Before returns the last moment at which the selected objects were complete, before the revision of the
// index. A deletion begins when it is requested, not when the object disappears. If an object was deleted
// with its namespace, its CRD, its owner or its Helm release, its deletion began with theirs. If no object is missing
// or was created again with other content, Before returns the moment before the last change. A moment inside an
// operation of Helm becomes the one before that operation.
func (s Snapshot) Before(ctx context.Context, want Selection) (Moment, error) {
	events, ops, err := s.events(ctx, want)
	if err != nil {
		return Moment{}, err
	}

	var byRank [ranks][]*past
	for _, p := range events {
		r := s.rankOf(p)
		byRank[r] = append(byRank[r], p)
	}

	first := slices.IndexFunc(byRank[:], func(ends []*past) bool { return len(ends) > 0 })
	m, err := s.momentOf(want, ops, byRank[max(0, first)])
	if err != nil {
		return Moment{}, err
	}

	missing := byRank[rankMissing]
	for _, p := range missing {
		if p.whole && p.until > m.Revision {
			m.Missing++
		}
	}

	earlier := slices.DeleteFunc(missing, func(p *past) bool { return !p.whole || p.until > m.Revision })
	if p := last(earlier); p != nil && m.Deleted {
		m.Earlier = len(earlier)
		m.Before = ops.before(Moment{Revision: p.until - 1}, earlier, s.Index.Compacted).Revision
	}
	return m, nil
}

// BeforeReplacement returns the last moment before a deletion that the state of the index hides: of selected objects
// that were created again, or of Secrets that a controller will generate again. It returns the same errors as Before.
func (s Snapshot) BeforeReplacement(ctx context.Context, want Selection) (Moment, error) {
	later := map[kubeobject.Path]bool{}    // objects that were written after the visited revision
	replaced := map[kubeobject.Path]bool{} // false for a deleted Secret that was not created again
	err := s.Index.History(ctx, func(e kubeobject.Entry, deleted bool) error {
		switch {
		case isFleeting(e.Resource) || !want.Wanted(e.Path):
		case !deleted:
			later[e.Path] = true
		case later[e.Path] || e.Resource.String() == "secrets":
			replaced[e.Path] = later[e.Path]
		}
		return nil
	})
	if err != nil {
		return Moment{}, err
	}
	if len(replaced) == 0 {
		return Moment{}, ErrUntouched
	}

	want.Wanted = func(path kubeobject.Path) bool {
		_, found := replaced[path]
		return found
	}
	events, ops, err := s.events(ctx, want)
	if err != nil {
		return Moment{}, err
	}

	return s.momentOf(want, ops, slices.DeleteFunc(events, func(p *past) bool {
		generatedAgain := p.made && p.whole
		hidden := replaced[p.Path] || generatedAgain
		return !p.deleted || p.disposable || p.incidental || !hidden
	}))
}

// events returns the last deletion and the last change of each selected object, and the operations of their releases.
func (s Snapshot) events(ctx context.Context, want Selection) (events []*past, ops operations, err error) {
	pasts, err := s.pasts(ctx, want)
	if err != nil {
		return nil, nil, err
	}

	selected := func(p *past) bool {
		mayBeSelected := p.undecodable && p.deleted // its labels cannot be read
		return !want.byLabels() || want.Labels.Matches(p.labels) || mayBeSelected
	}

	known := false
	releases := map[release]bool{}
	for path, p := range pasts {
		if !p.wanted || path != p.Path {
			continue
		}

		changed := p.change != nil && selected(p.change) && !want.repairs[editID{path, p.change.until}]
		if changed {
			events = append(events, p.change)
		} else if !selected(p) {
			continue
		}

		known = true
		if p.release != (release{}) {
			releases[p.release] = true
		}

		s.blame(pasts, p)
		if n := pasts[namespaceOf(p.Namespace)]; n != nil {
			p.blameNamespace(n)
		}
		if p.deleted {
			events = append(events, p)
		}
	}

	if !known {
		return nil, nil, kubeobject.ErrNotFound
	}
	ops, err = s.operations(ctx, releases)
	return ops.withoutBookkeeping(events), ops, err
}

// rank orders deletions and changes. The user most likely wants to undo those with the lowest rank.
type rank int

const (
	rankMissing     rank = iota
	rankReplaced         // it was created again with other content
	rankChanged          // a user has changed it
	rankRecreated        // it was created again with the same content, or its old content is forgotten
	rankIncidental       // Helm has deleted or changed it as part of its procedure
	rankMadeDeleted      // an object of a controller was deleted
	rankMadeChanged      // an object of a controller was changed
	ranks
)

func (s Snapshot) rankOf(p *past) rank {
	switch {
	case p.incidental && p.within == nil:
		return rankIncidental
	case p.missing && !p.made:
		return rankMissing
	case p.replaced && p.until > s.Index.Compacted:
		return rankReplaced
	case p.made && p.deleted:
		return rankMadeDeleted
	case p.made:
		return rankMadeChanged
	case p.deleted:
		return rankRecreated
	}
	return rankChanged
}

// momentOf returns the last moment before some deletions, or before some changes.
func (s Snapshot) momentOf(want Selection, ops operations, ends []*past) (Moment, error) {
	if len(ends) == 0 {
		return Moment{}, ErrUntouched
	}

	recreated := !slices.ContainsFunc(ends, func(p *past) bool {
		e, exists := s.find(p.Path)
		return p.missing || !exists || e.Create < p.until || !s.selects(want, e)
	})

	first := last(ends)
	if whole := namespacesOf(ends); len(whole) > 0 {
		first = last(whole)
	} else if p := ops.lastChange(ends); p != nil {
		first = p
		ends = []*past{p}
	}
	if first == nil || first.until <= s.Index.Compacted {
		return Moment{}, ErrForgotten
	}

	path := cmp.Or(first.origin, first.Path)
	m := Moment{Revision: first.until - 1, Path: path, Deleted: first.deleted, Recreated: recreated}
	return ops.before(m, ends, s.Index.Compacted), nil
}

// namespacesOf returns the deleted namespaces in ends, and the namespaces with which other objects in ends
// were deleted.
func namespacesOf(ends []*past) (whole []*past) {
	for _, p := range ends {
		if p.Path == namespaceOf(p.Name) && p.deleted {
			p.within = p
		}
		if p.within != nil && !slices.Contains(whole, p.within) {
			whole = append(whole, p.within)
		}
	}
	return whole
}

// last returns the object in ends before whose deletion or change most of them existed. If several are
// equal, it returns the latest.
func last(ends []*past) (at *past) {
	most := 0
	var from, until []int64
	for _, p := range ends {
		if p.whole {
			from = append(from, p.from)
			until = append(until, p.until)
		}
	}
	slices.Sort(from)
	slices.Sort(until)

	for _, p := range ends {
		if !p.whole {
			continue
		}

		begun, _ := slices.BinarySearch(from, p.until) // before it
		ended, _ := slices.BinarySearch(until, p.until)
		n := begun - ended
		winsTie := at != nil && n == most && p.until > at.until
		if at == nil || n > most || winsTie {
			at = p
			most = n
		}
	}
	return at
}
