package undo

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/shellword"
)

// deletion is an object in the cluster that is being deleted.
type deletion struct {
	kubeobject.Path
	live *unstructured.Unstructured
}

func (d deletion) String() string {
	return strings.ReplaceAll(d.Resource.String()+"/"+d.Namespace+"/"+d.Name, "//", "/")
}

// kubectl returns a command for an object.
func kubectl(verb string, path kubeobject.Path, flags ...string) string {
	words := []string{"kubectl", verb, path.Resource.String() + "/" + path.Name}
	if path.Namespace != "" {
		words = append(words, "-n", path.Namespace)
	}
	words = append(words, flags...)
	for n, word := range words {
		words[n] = shellword.Quote(word)
	}
	return strings.Join(words, " ")
}

// unblock adds a command to Unblock, unless it is already there.
func (p *Plan) unblock(command string) {
	if !slices.Contains(p.Unblock, command) {
		p.Unblock = append(p.Unblock, command)
	}
}

// checkDeletions fails the items that wait for a deletion which may never end, and the items that would complete such a
// deletion. It sets Doomed, Unblock and Volumes.
func (g *gatherer) checkDeletions(ctx context.Context) error {
	deletions, err := g.checkFinalizers(ctx)
	if err != nil {
		return err
	}
	for _, i := range g.endingItems() {
		deletions = append(deletions, deletion{i.Path, i.ending})
		switch {
		case i.isA(volumeResource):
			g.checkEndingVolume(i)
		case i.isA(claimResource) && i.Action == Create && !g.isEnding(i.Namespace):
			err = g.checkEndingClaim(ctx, i)
		case i.isA("namespaces") && has(i.ending, string(corev1.NamespaceDeletionDiscoveryFailure)):
			i.note("its deletion cannot end while an aggregated API server is down. " +
				"Repair or delete the APIService that is not available: kubectl get apiservices")
		case i.isA("namespaces") && i.active() && has(i.ending, string(corev1.NamespaceFinalizersRemaining)):
			i.note("its deletion waits for finalizers. If it does not end, list them: " + kubectl("describe", i.Path))
		}
		if err != nil {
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
		i.fail("it is being deleted, and loses its data as soon as it has no claim. " +
			"Do not delete the claim, and set the reclaim policy to Retain first")
		return
	}
	if i.object == nil || i.going || i.change != nil { // undo would not create it again
		return
	}
	waits := "it is being deleted, which waits for the finalizers " + strings.Join(i.ending.GetFinalizers(), ", ")
	if isBound(i.ending) {
		waits += ", and so for its claim " + claimOf(i.ending).Name
	}
	if !reflect.DeepEqual(storageOf(i.object), storageOf(i.ending)) {
		i.Ending = false // waiting does not help
		i.fail(waits + ". It refers to other storage than in the snapshot: use a newer one")
		return
	}
	if i.Needed {
		p.Volumes = append(p.Volumes, i.Path)
	}
	i.fail(waits + ". Its data is retained: remove the finalizers, and restore it. No new pod can use it in between")
	p.unblock(kubectl("patch", i.Path, "--type=merge", "-p", `{"metadata":{"finalizers":null}}`))
}

// dropsRetain reports whether an item gives a retained volume its earlier reclaim policy.
func (i *Item) dropsRetain() bool {
	return i.isA(volumeResource) && i.Action == Replace && isRetained(i.live) &&
		slices.Contains(i.Fields, "spec.persistentVolumeReclaimPolicy")
}

// keepRetain leaves a volume retained unless its claim is known to stay, because the data would be deleted at once.
func (p *Plan) keepRetain(ctx context.Context, i *Item) error {
	at, uid := claimOf(i.live), text(i.live, "spec", "claimRef", "uid")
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
	const why = "its reclaim policy stays Retain until its claim is back, because its data would be deleted"
	if i.change != nil {
		i.fail(why)
		return nil
	}
	i.note(why)
	return unstructured.SetNestedField(i.object.Object, "Retain", "spec", "persistentVolumeReclaimPolicy")
}

// checkEndingClaim fails a claim whose deletion waits for pods that nothing stops.
func (p *Plan) checkEndingClaim(ctx context.Context, i *Item) error {
	// With whenScaled: Delete, the StatefulSet would delete its other claims.
	const stop = `{"spec":{"replicas":0,"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain"}}}`
	var users []string
	pods := shelf{corev1.SchemeGroupVersion.WithKind("Pod"), i.Namespace}
	err := p.cluster.visit(ctx, pods, func(pod *unstructured.Unstructured) {
		used := namesAt(pod.Object, []string{"spec", "volumes", "persistentVolumeClaim", "claimName"})
		if !slices.Contains(used, i.Name) || text(pod, "spec", "nodeName") == "" || pod.GetDeletionTimestamp() != nil {
			return
		}
		users = append(users, pod.GetName())
		owner := metav1.GetControllerOf(pod)
		if owner != nil && owner.APIVersion == "apps/v1" && owner.Kind == "StatefulSet" {
			p.unblock(kubectl("patch", pathOf("statefulsets.apps", i.Namespace, owner.Name), "-p", stop))
			i.note("the StatefulSet " + owner.Name + " would create an empty claim, so it has to be scaled to zero. " +
				"Set its replicas and whenScaled again afterwards")
			return
		}
		if owner == nil {
			i.note("no controller creates the pod " + pod.GetName() + " again")
		}
		p.unblock(kubectl("delete", pathOf("pods", i.Namespace, pod.GetName())))
	})
	if len(users) > 0 {
		i.fail("it is being deleted, which only ends after these pods have stopped: " +
			cut(strings.Join(users, ", "), 200))
	} else if err != nil {
		i.note("it is unknown whether pods use it, and so block its deletion: " + reason(err))
	}
	return ofConnection(err)
}

// findDoomed sets Doomed, which includes the volumes of claims that are not selected. It clears Unblock unless all
// volumes are known to be safe.
func (p *Plan) findDoomed(ctx context.Context, deletions []deletion) (err error) {
	ending := map[kubeobject.Path]bool{}
	for _, d := range deletions {
		if slices.Contains([]string{"namespaces", claimResource, volumeResource}, d.Resource.String()) {
			ending[d.Path] = true
		}
	}
	for _, i := range only(p.Items, func(i *Item) bool { return i.Doomed != "" }) {
		p.Doomed = append(p.Doomed, i.Doomed)
	}
	var volumes []unstructured.Unstructured
	if len(ending) > 0 {
		volumes, err = p.cluster.all(ctx, corev1.SchemeGroupVersion.WithResource(volumeResource))
	}
	for _, v := range volumes {
		claim := claimOf(&v)
		affected := ending[claim] || ending[namespaceOf(claim.Namespace)] ||
			ending[pathOf(volumeResource, "", v.GetName())]
		if affected && !isRetained(&v) && !slices.Contains(p.Doomed, v.GetName()) {
			p.Doomed = append(p.Doomed, v.GetName())
			p.warn("a deletion in progress destroys the data in the volume %s of the claim %s/%s, "+
				"unless its reclaim policy is set to Retain first", v.GetName(), claim.Namespace, claim.Name)
		}
	}
	if err != nil {
		p.warn("it is unknown whether a deletion in progress destroys the data in volumes. "+
			"Check that their reclaim policy is Retain before it ends: %s", reason(err))
	}
	if p.Doomed = slices.Compact(slices.Sorted(slices.Values(p.Doomed))); err != nil || len(p.Doomed) > 0 {
		p.Unblock, p.Volumes = nil, nil
	}
	return ofConnection(err)
}

func (p *Plan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}
