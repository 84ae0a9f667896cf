package undo

import (
	"cmp"
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
)

var (
	// ErrUntouched is returned if none of the selected objects was deleted or changed in the available
	// history.
	ErrUntouched = errors.New("nothing of it was deleted or changed")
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
}

// Has reports whether the snapshot contains a selected object that was not being deleted, and that a user would miss.
func (s Snapshot) Has(want Selection) bool {
	for e := range s.Index.All() {
		if isFleeting(e.Resource) || !s.selects(want, e) {
			continue
		}
		o, err := s.Index.Object(e)
		maybeSelected := err != nil && !want.byLabels()
		if maybeSelected || err == nil && isWorthRestoring(o) {
			return true
		}
	}
	return false
}

// isWorthRestoring reports whether a user would miss an object. A StatefulSet recreates a claim that it owns, but not
// the data in it.
func isWorthRestoring(o *unstructured.Unstructured) bool {
	ofPod := slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Kind == "Pod" })
	return leftOut(o) == "" && (kubeobject.IsWritten(o) || groupKind(o) == "PersistentVolumeClaim" && !ofPod)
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
// with its namespace, its CRD, its owner or its Helm release, its deletion began with theirs. If no object is missing, Before returns
// the moment before the last change that a user made.
func (s Snapshot) Before(ctx context.Context, want Selection) (Moment, error) {
	pasts, err := s.pasts(ctx, want)
	if err != nil {
		return Moment{}, err
	}
	var missing, changed, recreated, made, ends []*past
	known := false
	for path, p := range pasts {
		// If the labels of a missing object cannot be read, it may be selected.
		mayBeSelected := p.unread && p.missing
		if !p.wanted || path != p.Path || want.byLabels() && !want.Labels.Matches(p.labels) && !mayBeSelected {
			continue
		}
		known = true
		s.blame(pasts, p)
		if n := pasts[namespaceOf(p.Namespace)]; n != nil && p.went(n) {
			p.within, p.until, p.deleted, p.missing = n, n.until, true, p.missing || n.missing
		}
		switch {
		case !p.whole && !p.deleted: // unchanged
		case p.made:
			made = append(made, p)
		case p.missing:
			missing = append(missing, p)
		case !p.deleted:
			changed = append(changed, p)
		default:
			recreated = append(recreated, p)
		}
	}
	if !known {
		return Moment{}, kubeobject.ErrNotFound
	}
	for _, ends = range [][]*past{missing, changed, recreated, made} {
		if len(ends) > 0 {
			break
		}
	}
	if len(ends) == 0 {
		return Moment{}, ErrUntouched
	}
	if whole := namespacesOf(ends); len(whole) > 0 {
		ends = whole
	}
	first := last(ends)
	if first == nil || first.until <= s.Index.Compacted {
		return Moment{}, ErrForgotten
	}
	m := Moment{Revision: first.until - 1, Path: cmp.Or(first.origin, first.Path), Deleted: first.deleted}
	for _, p := range missing {
		if p.whole && p.until > m.Revision {
			m.Missing++
		}
	}
	earlier := slices.DeleteFunc(missing, func(p *past) bool { return !p.whole || p.until > m.Revision })
	if p := last(earlier); p != nil && m.Deleted {
		m.Earlier, m.Before = len(earlier), p.until-1
	}
	return m, nil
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
			from, until = append(from, p.from), append(until, p.until)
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
		later := func() bool { return n == most && p.until > at.until }
		if at == nil || n > most || later() {
			at, most = p, n
		}
	}
	return at
}
