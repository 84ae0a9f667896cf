package undo

import (
	"cmp"
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

const (
	snapshotGroup    = "snapshot.storage.k8s.io"
	snapshotResource = "volumesnapshots." + snapshotGroup
	contentResource  = "volumesnapshotcontents." + snapshotGroup

	// importSuffix ends the name of a second VolumeSnapshotContent for the same data. The snapshot controller only binds
	// a new VolumeSnapshot to a content that names its data in its source, and that field is immutable.
	importSuffix = "-restored"
)

// contentOf returns the name of the content of a VolumeSnapshot, or "".
func contentOf(snapshot *unstructured.Unstructured) string {
	return cmp.Or(text(snapshot, "status", "boundVolumeSnapshotContentName"), text(snapshot, "spec", "source", "volumeSnapshotContentName"))
}

// handleOf returns the driver's name for the data of a content, or "".
func handleOf(content *unstructured.Unstructured) string {
	return cmp.Or(text(content, "spec", "source", "snapshotHandle"), text(content, "status", "snapshotHandle"))
}

func retainsData(content *unstructured.Unstructured) bool {
	return text(content, "spec", "deletionPolicy") == "Retain"
}

// setSpec sets a field in the spec of an object, if it has a spec.
func setSpec(o *unstructured.Unstructured, field string, value any) {
	if spec, ok := o.Object["spec"].(map[string]any); ok {
		spec[field] = value
	}
}

// unbind removes the traces of the deleted VolumeSnapshot from a content. It stays reserved for that name.
func unbind(content *unstructured.Unstructured) {
	unstructured.RemoveNestedField(content.Object, "spec", "volumeSnapshotRef", "uid")
	unstructured.RemoveNestedField(content.Object, "spec", "volumeSnapshotRef", "resourceVersion")
	unstructured.RemoveNestedField(content.Object, "metadata", "annotations", "snapshot.storage.kubernetes.io/volumesnapshot-being-deleted")
}

// asImport changes a content so that creating it refers to the existing data, and takes no new snapshot.
func asImport(content *unstructured.Unstructured) {
	setSpec(content, "source", map[string]any{"snapshotHandle": handleOf(content)})
	unbind(content)
}

// isReservedFor reports whether a content names a VolumeSnapshot.
func isReservedFor(content *unstructured.Unstructured, i *Item) bool {
	return text(content, "spec", "volumeSnapshotRef", "namespace") == i.Namespace && text(content, "spec", "volumeSnapshotRef", "name") == i.Name
}

// holdsSnapshot reports whether an item is a VolumeSnapshot or a content that had data.
func (i *Item) holdsSnapshot() bool {
	if i.isA(snapshotResource) {
		return contentOf(i.object) != ""
	}
	return i.isA(contentResource) && handleOf(i.object) != ""
}

// planSnapshot plans to create a VolumeSnapshot or a content for its old data, or leaves it out if that is gone.
func (g *gatherer) planSnapshot(ctx context.Context, i *Item) error {
	switch {
	case i.isA(snapshotResource):
		return i.refuse(g.findContent(ctx, i))
	case retainsData(i.object):
		asImport(i.object)
	default:
		i.skip("its deletion policy was not Retain, so its data was deleted with it")
		i.Missed = true
	}
	return nil
}

// findContent sets the source of a VolumeSnapshot to a content with its old data.
func (g *gatherer) findContent(ctx context.Context, i *Item) error {
	at := pathOf(contentResource, "", contentOf(i.object))
	live, err := g.cluster.get(ctx, g.cluster.kindOf(i).GroupVersion().WithKind("VolumeSnapshotContent"), "", at.Name)
	if err != nil {
		return err
	}

	content := live
	if e, found := g.from.find(at); found && live == nil {
		if content, err = g.from.Index.Object(e); ofDatabase(err) != nil {
			return err
		}
	}

	switch {
	case live != nil && !isReservedFor(live, i):
		return refusal("its VolumeSnapshotContent " + at.Name + " belongs to another VolumeSnapshot now")
	case live != nil && !retainsData(live):
		g.Rescue = append(g.Rescue, kubectl("patch", at, "--type=merge", "-p", `{"spec":{"deletionPolicy":"Retain"}}`))
		return refusal("the data of its VolumeSnapshotContent " + at.Name + " is deleted with the old VolumeSnapshot: set the deletion policy to Retain immediately")
	case !retainsData(content) || handleOf(content) == "":
		i.skip("its VolumeSnapshotContent " + at.Name + " has no retained data. Creating it from a PVC would take a new snapshot, of the current data")
		i.Missed = true
		return nil
	case live != nil && (live.GetDeletionTimestamp() != nil || text(live, "spec", "source", "snapshotHandle") == ""):
		at = g.addImport(live)
	}

	i.content = at.Name
	setSpec(i.object, "source", map[string]any{"volumeSnapshotContentName": at.Name})
	i.anew = append(i.anew, "no new snapshot is taken: its source is the retained content "+at.Name)
	return g.need(ctx, i, at)
}

// addImport adds a second content for the data of a live one, and returns its path.
func (g *gatherer) addImport(content *unstructured.Unstructured) kubeobject.Path {
	i := &Item{Path: pathOf(contentResource, "", content.GetName()+importSuffix), Needed: true, Action: Create, step: custom, object: content}
	i.anew = []string{"it refers to the same data as " + content.GetName() + ", which cannot be bound again"}
	asImport(content)
	asNew(content)
	content.SetName(i.Name)
	content.SetFinalizers(nil)
	if g.byPath[i.Path] == nil {
		g.byPath[i.Path] = i
		g.fresh = append(g.fresh, i)
	}
	return i.Path
}

// freeContent removes the UID of the deleted VolumeSnapshot from the content of an item.
func (c *Cluster) freeContent(ctx context.Context, i *Item, dry []string) error {
	kind := i.object.GroupVersionKind()
	content, err := c.get(ctx, kind.GroupVersion().WithKind("VolumeSnapshotContent"), "", i.content)
	if content == nil {
		return err
	}

	client, err := c.of(content)
	if err != nil {
		return err
	}

	_, err = update(ctx, client, content, dry, func(content *unstructured.Unstructured) error {
		if !isReservedFor(content, i) {
			return refusal("its VolumeSnapshotContent " + i.content + " belongs to another VolumeSnapshot now")
		}
		live, err := c.get(ctx, kind, i.Namespace, i.Name)
		if err == nil && live == nil {
			unbind(content)
		}
		return err
	})
	return err
}

// acceptBinding takes the source and the binding from a live VolumeSnapshot or content that has the old data, so that
// they do not count as differences.
func (i *Item) acceptBinding(live *unstructured.Unstructured) {
	if !i.holdsSnapshot() {
		return
	}
	was := contentOf(i.object)
	is := contentOf(live)
	sameContent := is == was || is == was+importSuffix
	if !sameContent || handleOf(live) != handleOf(i.object) {
		i.note("it does not refer to its old data, which was in " + cmp.Or(was, handleOf(i.object)))
		return
	}
	for _, field := range []string{"source", "volumeSnapshotRef"} {
		if value, found, _ := unstructured.NestedFieldCopy(live.Object, "spec", field); found {
			setSpec(i.object, field, value)
		}
	}
}
