package kubelog

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// compare determines the change between two versions of a key, and reports whether Options select it. was is
// nil if the key did not exist before, or if its previous version is not known.
func (l *Log) compare(was *version, now version) (c Change, selected bool) {
	c = Change{Op: Changed, Path: l.layout.Path(now.key), Revision: now.revision, Time: now.time}
	newest := now
	switch {
	case now.deleted:
		c.Op = Deleted
		if was == nil {
			return c, true
		}
		newest = *was
	case now.first:
		c.Op = Created
		was = nil
	case was == nil:
		c.Err = errUnknown
	case bytes.Equal(was.value, now.value):
		return c, l.All
	}

	if l.Lifetimes {
		return l.lifetime(c, newest)
	}

	m, err := l.decoder.Metadata(newest.key, newest.value)
	if err != nil {
		c.Err = err
		return c, true
	}

	c.UID = m.UID
	for _, owner := range m.OwnerReferences {
		c.Owners = append(c.Owners, owner.UID)
	}

	stub := kubeobject.Stub(m)
	c.Made = kubeobject.IsMade(stub)
	c.Generated = c.Made && !kubeobject.IsDerived(stub)
	if c.Made && !l.All && !l.Made {
		if c.Generated && c.Op == Changed && was != nil && m.DeletionTimestamp != nil {
			c, _ = l.compareFields(c, *was, now, m)
		}
		return c, c.Generated && (c.Op == Deleting || c.Op == Deleted)
	}

	if m.Kind == "Event" {
		c.Message = l.message(newest)
	}
	if c.Op == Changed && was != nil {
		return l.compareFields(c, *was, now, m)
	}
	if c.Op != Deleted {
		c.Manager = manager(nil, m.ManagedFields, now.time)
	}

	if l.All || l.Made {
		return c, true
	}
	o, err := l.decoder.Content(newest.key, newest.value, newest.revision)
	if err != nil {
		c.Err = err
		return c, true
	}
	return c, kubeobject.IsWritten(o)
}

// lifetime completes a change for Options.Lifetimes, and reports whether it is selected. newest is the last version of the object.
func (l *Log) lifetime(c Change, newest version) (_ Change, selected bool) {
	if c.Op == Changed {
		m, err := l.decoder.Metadata(newest.key, newest.value)
		if err != nil || m.DeletionTimestamp == nil {
			return c, false
		}
		c.Op = Deleting
	}
	if c.Op != Created {
		c.Object, c.Err = l.decoder.Object(newest.key, newest.value, newest.revision)
	}
	return c, true
}

// message returns the text of an event, in either version of the events API.
func (l *Log) message(event version) string {
	o, err := l.decoder.Content(event.key, event.value, event.revision)
	if err != nil {
		return ""
	}
	reason, _, _ := unstructured.NestedString(o.Object, "reason") // "" if it is not a string
	text, _, _ := unstructured.NestedString(o.Object, "message")
	note, _, _ := unstructured.NestedString(o.Object, "note")
	return strings.Trim(reason+": "+text+note, ": ")
}

// compareFields determines the change of an object that exists in both versions.
func (l *Log) compareFields(c Change, was, now version, m *metav1.PartialObjectMetadata) (_ Change, selected bool) {
	before, err := l.decoder.Metadata(was.key, was.value)
	if err != nil {
		c.Err = err
		return c, true
	}

	if m.DeletionTimestamp != nil && before.DeletionTimestamp == nil {
		c.Op = Deleting
		return c, true
	}

	c.Manager = manager(before.ManagedFields, m.ManagedFields, now.time)
	will, err := l.decoder.Content(now.key, now.value, now.revision)
	if err != nil {
		c.Err = err
		return c, true
	}
	old, err := l.decoder.Content(was.key, was.value, was.revision)
	if err != nil {
		c.Err = err
		return c, true
	}

	diff := kubediff.Judge(c.Path, will, old, kubediff.Options{
		Fields: true, Secret: l.Secret, Noise: l.All, Spec: !l.All && !l.Status, Made: l.Made,
	})
	c.Fields = diff.Fields
	matters := !diff.Noise && len(diff.Fields) > 0
	return c, l.All || matters
}

// manager returns the field manager that made the last change to an object: the one whose entry in the
// managed fields is new or has changed. It returns "" if that is not certain. received is when the archiver
// received the change. If no entry has changed, only one whose time is within two seconds of that counts.
func manager(was, now []metav1.ManagedFieldsEntry, received time.Time) string {
	now = slices.DeleteFunc(slices.Clone(now), func(e metav1.ManagedFieldsEntry) bool { return lostFields(e, was) })
	fresh := slices.DeleteFunc(slices.Clone(now), func(e metav1.ManagedFieldsEntry) bool {
		return slices.ContainsFunc(was, func(old metav1.ManagedFieldsEntry) bool { return reflect.DeepEqual(e, old) })
	})
	if len(fresh) == 0 { // times are whole seconds: a second change by the same manager within a second does not change its entry
		fresh = slices.DeleteFunc(slices.Clone(now), func(e metav1.ManagedFieldsEntry) bool {
			return e.Time == nil || received.Sub(e.Time.Time).Abs() > 2*time.Second
		})
	}

	var name string
	var last time.Time
	for _, e := range fresh {
		at := time.Time{}
		if e.Time != nil {
			at = e.Time.Time
		}
		switch {
		case name == "" || at.After(last):
			name = e.Manager
			last = at
		case at.Equal(last) && name != e.Manager: // it could be either
			return ""
		}
	}
	return name
}

// lostFields reports whether a manager's entry has changed only because another manager has taken over some of
// its fields. The other manager may be missing in the managed fields: kubectl scale does not leave an entry.
func lostFields(e metav1.ManagedFieldsEntry, was []metav1.ManagedFieldsEntry) bool {
	return slices.ContainsFunc(was, func(old metav1.ManagedFieldsEntry) bool {
		sameEntry := e.Manager == old.Manager && e.Operation == old.Operation && e.Subresource == old.Subresource
		return sameEntry && e.Time.Equal(old.Time) && e.FieldsV1.Size() < old.FieldsV1.Size()
	})
}
