package undo

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// errChangedAgain is returned if the fields of a change that is to be reverted have been changed again.
const errChangedAgain = refusal("another client has just changed the same fields")

// Change is a change of an object. It can be reverted without reverting later changes.
type Change struct {
	kubeobject.Path
	Revision int64
	Fields   []string // the fields that were changed
	// Values contains the same fields with their values before and after the change. The data of Secrets is masked.
	Values []kubediff.Field
	Time   time.Time // when it was made, to a few seconds; zero: unknown

	was, is kubeobject.Entry
}

// Changes returns the changes that users made to the selected objects, the last one first. It can only find
// changes in the history of the snapshot.
func (s Snapshot) Changes(ctx context.Context, want Selection) (changes []Change, err error) {
	next := map[string]kubeobject.Entry{} // the next newer version, by key
	var leases []kubeobject.Entry         // renewals, the last one first
	err = s.Index.History(ctx, func(e kubeobject.Entry, deleted bool) error {
		if e.Resource.Resource == "leases" && strings.HasPrefix(e.Namespace, "kube-") && !deleted {
			leases = append(leases, e)
		}

		if e.Mod > s.Index.Revision || e.Foreign || !want.Wanted(e.Path) || isFleeting(e.Resource) {
			return nil
		}
		if isRecord(e.Path) { // reverting a change of Helm's record could make the release pending again
			return nil
		}

		after, known := next[e.Key]
		delete(next, e.Key)
		mayHaveGap := known && after.Mod <= s.Index.Compacted // versions between e and after may have been compacted
		if deleted || mayHaveGap {
			return nil
		}
		next[e.Key] = e
		if !known {
			return nil
		}

		var states [2]*unstructured.Unstructured
		for n, at := range []kubeobject.Entry{e, after} {
			o, err := s.Index.Object(at)
			if err != nil {
				return ofDatabase(err)
			}
			if want.byLabels() && !want.Labels.Matches(labels.Set(o.GetLabels())) {
				return nil
			}
			states[n] = o
		}

		c := Change{Path: e.Path, Revision: after.Mod, Time: managedAt(states[0], states[1]), was: e, is: after}
		c.Values = kubediff.Fields(kubeobject.Written(states[1]), kubeobject.Written(states[0]), false)
		for _, f := range c.Values {
			c.Fields = append(c.Fields, f.Path)
		}
		if len(c.Fields) > 0 {
			changes = append(changes, c)
		}
		return nil
	})

	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(b.Revision, a.Revision) })
	var previous time.Time
	for n := range slices.Backward(changes) {
		c := &changes[n]
		if c.Time.IsZero() {
			c.Time = s.renewedBefore(leases, c.Revision)
			if !c.Time.IsZero() && c.Time.Before(previous) { // the renewal is older than the previous change
				c.Time = previous
			}
		}
		previous = c.Time
	}

	return changes, err
}

// managedAt returns the time that the managed fields have recorded for a change, or zero. They record none for a removed
// field, or for the subresource "scale".
func managedAt(was, is *unstructured.Unstructured) (at time.Time) {
	for _, now := range is.GetManagedFields() {
		known := slices.ContainsFunc(was.GetManagedFields(), func(old metav1.ManagedFieldsEntry) bool { return sameManager(old, now) && old.Time.Equal(now.Time) })
		if !known && now.Time != nil && now.Time.After(at) {
			at = now.Time.Time
		}
	}
	return at.UTC()
}

// renewedBefore returns when a lease was last renewed before a revision, or zero. The control plane renews its leases
// every few seconds.
func (s Snapshot) renewedBefore(leases []kubeobject.Entry, revision int64) time.Time {
	n, _ := slices.BinarySearchFunc(leases, revision, func(e kubeobject.Entry, revision int64) int { return cmp.Compare(revision, e.Mod) })
	if n == len(leases) {
		return time.Time{}
	}
	lease, err := s.Index.Object(leases[n])
	if err != nil {
		return time.Time{}
	}
	return kubeobject.Renewed(lease).UTC().Truncate(time.Second)
}

// PlanChange plans to revert a change, without changing the cluster. If the same fields have been changed
// again since, the result is a conflict. With force, these fields are reverted, too. If the object then needs missing
// objects, such as the claims of more replicas, they are restored from s. So s should be the state before the change.
func (c *Cluster) PlanChange(ctx context.Context, s Snapshot, change Change, force bool) (*Plan, error) {
	i, err := s.item(ctx, change.was)
	if err != nil {
		return nil, err
	}

	is, err := s.Index.Object(change.is)
	if err != nil {
		return nil, err
	}
	was, err := s.Index.Object(change.was)
	if err != nil {
		return nil, err
	}

	i.object = i.whole()
	i.packed = nil
	i.Action = Create
	i.Reason = ""
	i.owners = nil
	i.change = &reversal{was: was, is: is, force: force}
	return c.plan(ctx, s, []*Item{i}, force, nil)
}

// reversal reverts the change of an object from was to is.
type reversal struct {
	was, is   *unstructured.Unstructured
	force     bool
	conflicts []string // fields that were changed again since
}

// apply returns a live object without the change, with only the fields that users write.
func (r *reversal) apply(live *unstructured.Unstructured) *unstructured.Unstructured {
	r.conflicts = nil
	back := func(was, is, live any) any { return r.back(&kubediff.Comparer{}, "", was, is, live) }
	return &unstructured.Unstructured{Object: merge(kubeobject.Written(r.was), kubeobject.Written(r.is), kubeobject.Written(live), back)}
}

// applied returns the annotations from which the live object gets its annotation of kubectl apply.
func (r *reversal) applied(live *unstructured.Unstructured) map[string]string {
	const note = corev1.LastAppliedConfigAnnotation
	if live.GetAnnotations()[note] != r.is.GetAnnotations()[note] { // applied again since the change
		return live.GetAnnotations()
	}
	return r.was.GetAnnotations()
}

// back returns the live value without the change from was to is. It reverts each field of a map separately,
// and each element of a list if the elements have names.
func (r *reversal) back(c *kubediff.Comparer, path string, was, is, live any) any {
	path = kubediff.FieldPath(path)
	switch {
	case c.Equal(was, is), c.Equal(was, live):
		return live
	case c.Equal(is, live):
		return was
	}

	if all, ok := mapsOf(was, is, live); ok {
		result := map[string]any{}
		for _, field := range fieldsOf(all) {
			if v := r.back(c, path+"."+field, all[0][field], all[1][field], all[2][field]); v != nil {
				result[field] = v
			}
		}
		if len(result) == 0 && (was == nil || len(all[0]) > 0) {
			return nil
		}
		return result
	}

	if key, all, ok := listsOf(was, is, live); ok {
		var result []any
		for _, name := range namesIn(key, was, live) {
			if v := r.back(c, path+"["+name+"]", all[0][name], all[1][name], all[2][name]); v != nil {
				result = append(result, v)
			}
		}
		if len(result) == 0 {
			return nil
		}
		return result
	}

	r.conflicts = append(r.conflicts, path[min(1, len(path)):])
	if r.force {
		return was
	}
	return live
}

// mapsOf returns the values as maps. A value that is nil gives a map without fields. ok is false if another
// value is not a map.
func mapsOf(values ...any) (all []map[string]any, ok bool) {
	for _, v := range values {
		m, is := v.(map[string]any)
		if !is && v != nil {
			return nil, false
		}
		all = append(all, m)
	}
	return all, true
}

func fieldsOf(all []map[string]any) (fields []string) {
	for _, m := range all {
		fields = slices.AppendSeq(fields, maps.Keys(m))
	}
	slices.Sort(fields)
	return slices.Compact(fields)
}

// listsOf returns the elements of the lists by the value of the field key. All elements have this field, and
// it is unique in each list. ok is false if there is no such field.
func listsOf(values ...any) (key string, all []map[string]any, ok bool) {
	for _, key = range []string{"name", "mountPath", "containerPort", "port", "type", "key", "uid", "ip"} {
		all = nil
		for _, v := range values {
			list, is := v.([]any)
			named := map[string]any{}
			for _, e := range list {
				if m, _ := e.(map[string]any); m[key] != nil {
					named[fmt.Sprint(m[key])] = e
				}
			}
			if (is || v == nil) && len(named) == len(list) {
				all = append(all, named)
			}
		}

		if len(all) == len(values) {
			return key, all, true
		}
	}
	return "", nil, false
}

// namesIn returns the names in the live list. It inserts the names that only was contains after the names
// that precede them there.
func namesIn(key string, was, live any) (names []string) {
	of := func(v any) (names []string) {
		list, _ := v.([]any)
		for _, e := range list {
			m, _ := e.(map[string]any)
			names = append(names, fmt.Sprint(m[key]))
		}
		return names
	}

	names = of(live)
	at := 0
	for _, name := range of(was) {
		if found := slices.Index(names, name); found >= 0 {
			at = found + 1
			continue
		}
		names = slices.Insert(names, at, name)
		at++
	}
	return names
}

// managers returns the managed fields of a live object as if the change had not been made. A manager gets
// back the fields that the change took from it.
func (r *reversal) managers(live *unstructured.Unstructured) (all []metav1.ManagedFieldsEntry) {
	id := func(m metav1.ManagedFieldsEntry) string {
		return fmt.Sprint(m.Operation, " ", m.Subresource, " ", m.Manager)
	}

	trees := func(o *unstructured.Unstructured) map[string]any {
		managed := map[string]any{}
		for _, m := range o.GetManagedFields() {
			var fields map[string]any
			if m.FieldsV1 != nil && json.Unmarshal(m.FieldsV1.GetRawBytes(), &fields) == nil {
				managed[id(m)] = fields
			}
		}
		return managed
	}

	quiet := reversal{} // without force: a manager that has taken a field since then keeps it
	will, _ := quiet.back(&kubediff.Comparer{}, "", trees(r.was), trees(r.is), trees(live)).(map[string]any)
	for _, m := range slices.Concat(live.GetManagedFields(), r.was.GetManagedFields()) {
		fields, _ := will[id(m)].(map[string]any)
		delete(will, id(m))
		if text, err := json.Marshal(fields); err == nil && len(fields) > 0 {
			m.FieldsV1 = metav1.NewFieldsV1(string(text))
			all = append(all, m)
		}
	}
	return all
}
