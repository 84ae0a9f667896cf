package undo

import (
	"context"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
)

// manager is the field manager under which the API server records this program's changes.
const manager = "kubectl-etcd-restore"

// creator returns the field manager that creates an object. If one manager had written the whole object, it is this
// one, which saves the request of restoreManagers.
func (i *Item) creator() string {
	if len(i.managed) == 1 && i.managed[0].Operation == metav1.ManagedFieldsOperationUpdate && i.managed[0].Subresource == "" && i.managed[0].Manager != "" {
		return i.managed[0].Manager
	}
	return manager
}

// sign adds this program to the managers of an object that it replaces, so that the history shows who has written it. The API
// server would not record a write that only removes fields. restoreManagers removes the entry.
func (i *Item) sign(o *unstructured.Unstructured) {
	managed := o.GetManagedFields()
	if len(i.managed) == 0 || slices.ContainsFunc(managed, isOwn) {
		return
	}
	o.SetManagedFields(append(managed, metav1.ManagedFieldsEntry{
		Manager: manager, Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: o.GetAPIVersion(),
		FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(`{"f:metadata":{"f:annotations":{"f:` + manager + `":{}}}}`), // an entry needs a field
	}))
}

func isOwn(m metav1.ManagedFieldsEntry) bool { return m.Manager == manager }

// lacksManagers reports whether an earlier undo was interrupted after it had written the live object, and before
// restoreManagers.
func (i *Item) lacksManagers() bool {
	reserved := i.isA(volumeResource) && !i.deleted() // undo has only written its claimRef
	hadOthers := len(i.managed) > 0 && !slices.ContainsFunc(i.managed, isOwn)
	return i.change == nil && !reserved && hadOthers && slices.ContainsFunc(i.live.GetManagedFields(), isOwn)
}

// managers returns the managed fields from the snapshot, in which it replaces the UIDs of owners by the
// current ones.
func (i *Item) managers() []metav1.ManagedFieldsEntry {
	var renamed []string
	for _, o := range i.owners {
		if o.uid != "" {
			renamed = append(renamed, `{\"uid\":\"`+string(o.UID)+`\"}`, `{\"uid\":\"`+string(o.uid)+`\"}`)
		}
	}

	names := strings.NewReplacer(renamed...)
	all := slices.Clone(i.managed)
	for n := range all {
		if f := all[n].FieldsV1; f != nil {
			all[n].FieldsV1 = metav1.NewFieldsV1(names.Replace(string(f.GetRawBytes())))
		}
	}
	return all
}

// restoreManagers restores the managers of an object's fields from the snapshot. Otherwise this program would own
// all fields: the original managers would get conflicts when they apply the object, and could not remove
// fields. restoreManagers keeps the entries of managers that have written to the object since it was created.
func restoreManagers(ctx context.Context, client dynamic.ResourceInterface, o *unstructured.Unstructured, wanted []metav1.ManagedFieldsEntry) error {
	if len(wanted) == 0 {
		return nil
	}

	_, err := update(ctx, client, o, nil, func(o *unstructured.Unstructured) error {
		all := slices.Clone(wanted)
		for _, now := range o.GetManagedFields() {
			if now.Manager != manager && !slices.ContainsFunc(wanted, func(m metav1.ManagedFieldsEntry) bool { return sameManager(m, now) }) {
				all = append(all, now)
			}
		}

		if !slices.EqualFunc(all, o.GetManagedFields(), func(a, b metav1.ManagedFieldsEntry) bool {
			return sameManager(a, b) && reflect.DeepEqual(a.FieldsV1, b.FieldsV1)
		}) {
			o.SetManagedFields(all)
		}
		return nil
	})
	return err
}

func sameManager(a, b metav1.ManagedFieldsEntry) bool {
	return a.Manager == b.Manager && a.Operation == b.Operation && a.Subresource == b.Subresource
}

// withoutStatus removes the managers of the status.
func withoutStatus(managed []metav1.ManagedFieldsEntry) []metav1.ManagedFieldsEntry {
	return slices.DeleteFunc(managed, func(m metav1.ManagedFieldsEntry) bool { return m.Subresource == "status" })
}
