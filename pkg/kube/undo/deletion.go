package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// deletion is an object in the cluster that is being deleted.
type deletion struct {
	kubeobject.Path
	live      *unstructured.Unstructured // its outline, unless it is a volume
	node      string                     // the result of kubeletOf
	versioned bool                       // it may only be readable in the version of live
}

func deletionOf(r schema.GroupResource, o *unstructured.Unstructured) deletion {
	d := deletion{Path: kubeobject.Path{Resource: r, Namespace: o.GetNamespace(), Name: o.GetName()}, live: o, node: kubeletOf(o)}
	if r.String() != volumeResource {
		d.live = outline(o)
	}
	return d
}

// target returns the path under which kubectl can change the object.
func (d deletion) target() kubeobject.Path {
	if d.versioned {
		d.Resource.Resource += "." + d.live.GroupVersionKind().Version
	}
	return d.Path
}

func (d deletion) String() string {
	return strings.ReplaceAll(d.Resource.String()+"/"+d.Namespace+"/"+d.Name, "//", "/")
}

// checkDeletions fails the items that wait for a deletion which may never end, and the items that would complete such a
// deletion. It sets Doomed, Unblock and Volumes.
func (g *gatherer) checkDeletions(ctx context.Context) error {
	deletions, err := g.checkFinalizers(ctx)
	if err != nil {
		return err
	}

	for _, i := range g.endingItems() {
		deletions = append(deletions, deletionOf(i.Resource, i.ending))
		switch {
		case i.isA(volumeResource):
			g.checkEndingVolume(i)
		case i.isA(claimResource) && i.Ending && !g.isEnding(i.Namespace):
			err = g.checkEndingClaim(ctx, i)
		case i.Ending && (i.isA("namespaces") || i.isA(crdResource)):
			err = g.checkEndingHome(ctx, i)
		}

		if finalizers := i.ending.GetFinalizers(); i.Action == Create && len(finalizers) > 0 {
			i.note("it is still being deleted, until the control plane removes the finalizer " + strings.Join(finalizers, ", "))
		}
		if err != nil {
			return err
		}
	}

	for _, i := range only(g.Items, func(i *Item) bool { return i.claim != nil && i.claim.swaps }) {
		if err := g.adviseSwap(ctx, i); err != nil {
			return err
		}
	}

	if err := each(ctx, only(g.Items, (*Item).dropsRetain), nil, g.keepRetain); err != nil {
		return err
	}

	return g.findDoomed(ctx, deletions)
}

// endingItems returns the items that are being deleted, with the volumes of claims, which the plan may have dropped.
func (p *Plan) endingItems() []*Item {
	ending := only(p.Items, func(i *Item) bool { return i.ending != nil })
	for _, i := range only(p.Items, func(i *Item) bool { return i.claim != nil }) {
		volume := p.byPath[pathOf(volumeResource, "", i.claim.volume)]
		if volume != nil && volume.ending != nil && !slices.Contains(ending, volume) {
			ending = append(ending, volume)
		}
	}
	return ending
}

// isEnding reports whether a namespace of the plan is being deleted.
func (p *Plan) isEnding(namespace string) bool {
	n := p.byPath[namespaceOf(namespace)]
	return n != nil && n.ending != nil
}

// claimOf returns the claim for which a volume is reserved. Its name is "" if there is none.
func claimOf(volume *unstructured.Unstructured) kubeobject.Path {
	return pathOf(claimResource,
		text(volume, "spec", "claimRef", "namespace"), text(volume, "spec", "claimRef", "name"))
}

// checkEndingVolume fails a volume whose deletion destroys its data, or waits for its claim.
func (p *Plan) checkEndingVolume(i *Item) {
	if !isRetained(i.ending) {
		i.Doomed = i.Name
		i.fail("it is being deleted, and loses its data as soon as its PVC is gone. " +
			"Do not delete the PVC, and set the reclaim policy to Retain first")
		return
	}

	if i.object == nil || i.going || i.change != nil { // undo would not create it again
		return
	}

	waits := "its deletion is waiting for the finalizers " + strings.Join(i.ending.GetFinalizers(), ", ")
	if isBound(i.ending) {
		waits += ", and therefore for its PVC " + claimOf(i.ending).Name
	}
	if !reflect.DeepEqual(storageOf(i.object), storageOf(i.ending)) {
		i.Ending = false // waiting does not help
		i.fail(waits + ". It refers to different storage than in the snapshot: use a newer snapshot")
		return
	}

	if i.Needed {
		p.Volumes = append(p.Volumes, i.Path)
	}
	i.fail(waits + ". Its data is retained: remove the finalizers, and restore it. No new pod can use it in between")
	p.unblock(kubectl("patch", i.Path, "--type=merge", "-p", noFinalizers))
}

// dropsRetain reports whether an item gives a retained volume its earlier reclaim policy.
func (i *Item) dropsRetain() bool {
	return i.isA(volumeResource) && i.Action == Replace && isRetained(i.live) &&
		slices.Contains(i.Fields, "spec.persistentVolumeReclaimPolicy")
}

// keepRetain leaves a volume retained unless its claim is known to stay, because the data would be deleted at once.
func (p *Plan) keepRetain(ctx context.Context, i *Item) error {
	at := claimOf(i.live)
	uid := text(i.live, "spec", "claimRef", "uid")
	if uid == "" {
		return nil
	}

	claim, err := p.cluster.get(ctx, corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"), at.Namespace, at.Name)
	if err := ofConnection(err); err != nil {
		return err
	}
	stays := claim != nil && string(claim.GetUID()) == uid && claim.GetDeletionTimestamp() == nil
	if stays && !p.isEnding(at.Namespace) {
		return nil
	}

	const why = "its reclaim policy stays Retain until its PVC is restored, because its data would otherwise be deleted"
	if i.change != nil {
		i.fail(why)
		return nil
	}
	i.note(why)
	return unstructured.SetNestedField(i.object.Object, "Retain", "spec", "persistentVolumeReclaimPolicy")
}

// findDoomed sets Doomed, which includes the volumes of claims that are not selected.
func (g *gatherer) findDoomed(ctx context.Context, deletions []deletion) error {
	for _, i := range only(g.Items, func(i *Item) bool { return i.Doomed != "" }) {
		g.Doomed = append(g.Doomed, i.Doomed)
	}

	ending := map[kubeobject.Path]bool{}
	for _, d := range deletions {
		ending[d.Path] = true
	}
	volumes, err := g.volumesOf(ctx, ending)
	if err == nil {
		err = g.cluster.read(ctx, volumes, nil, func(v *Item, live *unstructured.Unstructured, err error) error {
			claim := claimOf(live)
			if affected := ending[v.Path] || ending[claim] || ending[namespaceOf(claim.Namespace)]; live != nil && affected && !isRetained(live) {
				v.Reason = fmt.Sprintf("the volume %s of the PVC %s/%s", v.Name, claim.Namespace, claim.Name)
			}
			return err
		})
	}

	var doomed []string
	for _, v := range only(volumes, func(v *Item) bool { return v.Reason != "" }) {
		g.Doomed = append(g.Doomed, v.Name)
		doomed = append(doomed, v.Reason)
	}
	if len(doomed) > 0 {
		g.warn("a deletion in progress destroys the data in %s, unless the reclaim policy is set to Retain first", shortList(doomed, 300))
	}

	g.unchecked = err != nil
	if g.unchecked {
		g.warn("it is unknown whether a deletion in progress destroys the data in volumes, so undo suggests no command to complete it. "+
			"Repeat this command as an administrator: %s", reason(err))
	}

	g.Doomed = slices.Compact(slices.Sorted(slices.Values(g.Doomed)))
	return ofConnection(err)
}

// volumesOf returns items for the volumes that are in objects, or that belong to a claim or namespace in objects. It
// reads the claims in the cluster and in the snapshot, because no selector finds the volumes of a namespace.
func (g *gatherer) volumesOf(ctx context.Context, objects map[kubeobject.Path]bool) (volumes []*Item, err error) {
	names := map[string]bool{}
	namespaces := map[string]bool{}
	for path := range objects {
		switch path.Resource.String() {
		case volumeResource:
			names[path.Name] = true
		case claimResource, "namespaces":
			namespaces[cmp.Or(path.Namespace, path.Name)] = true
		}
	}

	add := func(claim *unstructured.Unstructured) bool {
		at := pathOf(claimResource, claim.GetNamespace(), claim.GetName())
		if volumeOf(claim) != "" && (objects[at] || objects[namespaceOf(at.Namespace)]) {
			names[volumeOf(claim)] = true
		}
		return true
	}
	for namespace := range namespaces {
		err := g.cluster.visit(ctx, shelf{corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"), namespace}, add)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, err
		}
	}

	for e := range g.from.Index.Of(schema.GroupResource{Resource: claimResource}) {
		if !namespaces[e.Namespace] {
			continue
		}
		if claim, err := g.from.Index.Object(e); err == nil {
			add(claim)
		} else if ofDatabase(err) != nil {
			return nil, err
		}
	}

	for _, name := range slices.Sorted(maps.Keys(names)) {
		volumes = append(volumes, &Item{Path: pathOf(volumeResource, "", name)})
	}
	return volumes, nil
}
