package undo

import (
	"cmp"
	"context"
	"crypto/sha256"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// past is the history of an object, read backwards from the revision of the index.
type past struct {
	kubeobject.Path
	wanted  bool
	missing bool // it does not exist, or is being deleted
	deleted bool // its deletion began at until; false: it was changed then
	made    bool // a controller recreates it
	whole   bool // it existed unchanged from revision from until before revision until
	from    int64
	until   int64
	within  *past // the namespace with which it was deleted

	causes      []kubeobject.Path // its CRD, its owners and its release, with which it may have been deleted
	origin      kubeobject.Path   // the object whose deletion has caused this one; zero: none
	marked      int64             // revision at which helm uninstall has marked this record; 0: it has not
	undecodable bool              // a state cannot be decoded
	labels      labels.Set
	now         digest // the content of the oldest state that was read of the existing object
	last        digest // the content before the deletion
	done        bool

	change     *past // the last change of the existing object; nil: it has none
	disposable bool  // nothing is lost if its controller recreates it
	replaced   bool  // it was deleted, and the object that was created with its name may have other content

	release          release // zero: none
	created, written int64   // the revisions at which the state before until was created and last written
	hook             bool    // it is a hook of Helm
	incidental       bool    // it was deleted or changed as a side effect of Helm's procedure
}

// deletedWith reports whether an object was deleted with n, or will be. n is its namespace, CRD, owner or release.
func (p *past) deletedWith(n *past) bool {
	if !n.deleted || !p.deleted {
		return n.deleted && n.missing
	}
	return n.until <= p.until && (!p.whole || p.from < n.until)
}

// blameNamespace dates an object's deletion from the deletion of its namespace n, if that has deleted the object or
// will delete it.
func (p *past) blameNamespace(n *past) {
	doomed := n.missing && !p.missing
	if p.deletedWith(n) || doomed {
		p.within = n
		p.until = n.until
		p.deleted = true
		p.missing = p.missing || n.missing
	}
}

// blame dates an object's deletion from the deletion of its CRD, owner or release, if that has caused it.
func (s Snapshot) blame(pasts map[kubeobject.Path]*past, p *past) {
	causes := p.causes
	p.causes = nil // owners may refer to each other in a circle
	for _, path := range causes {
		cause := pasts[path]
		if cause == nil || !cause.whole || !p.deletedWith(cause) {
			continue
		}
		s.blame(pasts, cause)
		if cause.until > s.Index.Compacted && p.deletedWith(cause) {
			p.until = cause.until
			p.origin = cmp.Or(cause.origin, cause.Path)
		}
	}
}

// pasts returns the histories of the selected objects, of all namespaces, and of the causes of deletions.
func (s Snapshot) pasts(ctx context.Context, want Selection) (map[kubeobject.Path]*past, error) {
	wanted := func(path kubeobject.Path) bool { return want.Wanted(path) && !isFleeting(path.Resource) }
	pasts := map[kubeobject.Path]*past{}
	until := cmp.Or(want.until, s.Index.Revision)
	err := s.trace(ctx, until, pasts, func(path kubeobject.Path) bool { return wanted(path) || path == namespaceOf(path.Name) })
	for path, p := range pasts {
		p.wanted = wanted(path)
	}

	for asked := (map[kubeobject.Path]bool{}); err == nil; {
		causes := map[kubeobject.Path]bool{}
		for _, p := range pasts {
			for _, path := range p.causes {
				causes[path] = causes[path] || !asked[path]
				asked[path] = true
			}
		}
		maps.DeleteFunc(causes, func(_ kubeobject.Path, fresh bool) bool { return !fresh })
		if len(causes) == 0 {
			break
		}

		known := maps.Clone(pasts)
		err = s.trace(ctx, until, pasts, func(path kubeobject.Path) bool {
			r, _, isRecord := recordOf(path)
			ofRelease := isRecord && causes[r.path()]
			return known[path] == nil && (causes[path] || ofRelease)
		})
	}

	for _, p := range maps.Clone(pasts) { // helm uninstall begins by marking a record of the release
		r, _, is := recordOf(p.Path)
		if !is || p.marked <= 0 {
			continue
		}
		if latest := pasts[r.path()]; latest == nil || latest.marked < p.marked {
			pasts[r.path()] = p
		}
	}
	return pasts, err
}

// trace adds the histories of the objects for which traced returns true, up to the revision until.
func (s Snapshot) trace(ctx context.Context, until int64, pasts map[kubeobject.Path]*past, traced func(kubeobject.Path) bool) error {
	return s.Index.History(ctx, func(e kubeobject.Entry, deleted bool) error {
		if e.Mod > until || e.Foreign || !traced(e.Path) {
			return nil
		}

		p := pasts[e.Path]
		if p == nil {
			p = &past{Path: e.Path}
			pasts[e.Path] = p
		}

		switch {
		case p.done:
			return nil
		case deleted:
			p.missing = p.missing || p.until == 0
			p.done = p.deleted // this is an earlier deletion, and no state between the two is known
			p.until = e.Mod
			p.deleted = true
			return nil
		case p.deleted: // every state matters, until the one before the deletion is found
		case p.disposable: // its changes do not matter; keep searching for a deletion
			return nil
		case p.change != nil && e.Mod != e.Create: // its last change is known; only its first state still matters
			return nil
		}

		o, err := s.stateOf(e)
		p.follow(e, o)
		if p.whole && p.deleted && o != nil {
			p.causes = append(p.causes, pathOf(crdResource, "", e.Resource.String()))
			for _, ref := range o.GetOwnerReferences() {
				p.causes = append(p.causes, s.ownerPath(e.Namespace, ref), s.ownerPath("", ref))
			}
			if r, is := releaseOf(o.GetAnnotations()); is {
				p.causes = append(p.causes, r.path())
			}
		}
		return ofDatabase(err)
	})
}

// stateOf decodes an object for its history. For the pods of controllers, which are many, the metadata is enough.
func (s Snapshot) stateOf(e kubeobject.Entry) (*unstructured.Unstructured, error) {
	if e.Resource.String() == "pods" {
		if m, err := s.Index.Metadata(e); err == nil && metav1.GetControllerOf(m) != nil {
			o := kubeobject.Stub(m)
			o.SetDeletionTimestamp(m.DeletionTimestamp)
			return o, nil
		}
	}
	return s.Index.Object(e)
}

// follow adds an older state of the object. o is nil if it cannot be read.
func (p *past) follow(e kubeobject.Entry, o *unstructured.Unstructured) {
	var written digest
	p.undecodable = o == nil
	if o != nil {
		written = digestOf(o)
		p.labels = o.GetLabels()
		p.hook = isHook(o)
		p.made = !isWorthRestoring(o)
		p.disposable = isDisposable(o)
	}

	p.release = cmp.Or(p.release, releaseAt(e.Path, o))
	p.created = e.Create
	p.written = e.Mod
	same := o != nil && written == p.now

	switch {
	case o != nil && o.GetDeletionTimestamp() != nil:
		p.missing = p.missing || p.until == 0
		p.until = e.Mod
		p.deleted = true
	case o != nil && isRecord(e.Path) && isUninstalled(o):
		p.until = e.Mod
		p.deleted = true
		p.marked = e.Mod
	case p.deleted:
		p.whole = true
		p.from = e.Create
		p.last = written
		p.done = true
		hasContent := p.Path == namespaceOf(p.Name) || p.Resource.String() == claimResource || p.Resource.String() == crdResource // outside of the object
		p.replaced = !p.missing && !p.disposable && (hasContent || !same)
	case p.change != nil:
		p.now = written
	case p.until == 0, same:
		p.until = e.Mod
		p.now = written
	default:
		p.now = written
		p.change = &past{
			Path: p.Path, made: p.made, whole: true, from: e.Mod, until: p.until, labels: p.labels,
			release: p.release, created: e.Create, written: e.Mod,
		}
	}
}

// digest identifies the content of an object. It is zero if that is unknown.
type digest [sha256.Size]byte

// digestOf returns the digest of the fields that users write.
func digestOf(o *unstructured.Unstructured) digest {
	return sha256.Sum256([]byte(asJSON(kubeobject.Written(o).Object)))
}

// isDisposable reports whether nothing is lost with an object.
func isDisposable(o *unstructured.Unstructured) bool {
	if finishedJob(o) || kubeobject.IsDerived(o) {
		return true
	}
	return isHook(o) && (groupKind(o) == "Pod" || groupKind(o) == "Job.batch")
}

// isHook reports whether Helm creates an object for one operation, and may delete it afterwards.
func isHook(o *unstructured.Unstructured) bool { return o.GetAnnotations()["helm.sh/hook"] != "" }
