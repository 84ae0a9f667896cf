package undo

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Snapshot contains the objects that can be restored.
type Snapshot struct {
	Index *kubeobject.Index
	Names *kubeobject.Names
}

// Selection selects the objects to restore.
type Selection struct {
	Wanted func(kubeobject.Path) bool
	Labels labels.Selector // nil: any

	until   int64           // Before ignores later revisions; 0: those after the index
	repairs map[editID]bool // Before ignores these changes
}

func (want Selection) byLabels() bool { return want.Labels != nil && !want.Labels.Empty() }

// selects reports whether an object is selected, or may be because its labels cannot be read.
func (s Snapshot) selects(want Selection, e kubeobject.Entry) bool {
	if e.Foreign || !want.Wanted(e.Path) || kubeobject.Unserved(e.Resource) {
		return false
	}
	if !want.byLabels() {
		return true
	}
	m, err := s.Index.Metadata(e)
	return err != nil || want.Labels.Matches(labels.Set(m.Labels))
}

// choose reads the selected objects. If an object cannot be read, its item fails.
func (s Snapshot) choose(ctx context.Context, want Selection) (items []*Item, err error) {
	for e := range s.Index.All() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !s.selects(want, e) {
			continue
		}

		i, err := s.item(ctx, e)
		if err != nil {
			return nil, err
		}
		if _, err := s.Index.Metadata(e); err != nil && want.byLabels() {
			i.selector = want.Labels
			i.Reason = "it is unknown whether it matches the label selector: " + i.Reason
		}
		items = append(items, i)
	}

	if !slices.ContainsFunc(items, (*Item).active) { // a deletion that has waited for long leaves no earlier state
		for _, i := range only(items, func(i *Item) bool { return i.going && i.step != workloads && !kubeobject.IsDerived(i.object) }) {
			i.revive()
		}
	}
	return items, nil
}

// find returns the entry of an object. If the resource has no namespaces, it ignores the namespace of the path.
func (s Snapshot) find(path kubeobject.Path) (kubeobject.Entry, bool) {
	const none = "-" // without a namespace, Find would search all objects of the resource
	found := s.Index.Find(path.Resource, cmp.Or(path.Namespace, none), path.Name)
	if len(found) == 0 {
		return kubeobject.Entry{}, false
	}
	return found[0], true
}

// ofDatabase returns err unless it concerns only one value.
func ofDatabase(err error) error {
	if kubeobject.IsOfValue(err) {
		return nil
	}
	return err
}

// item reads an object from the snapshot.
func (s Snapshot) item(ctx context.Context, e kubeobject.Entry) (*Item, error) {
	i := &Item{Path: e.Path, Action: Create, step: stepOf(e.Resource, false), mod: strconv.FormatInt(e.Mod, 10)}
	o, err := s.Index.Object(e)
	if err != nil {
		i.fail(err.Error())
		i.Cause = err
		return i, ofDatabase(err)
	}

	if isRecord(e.Path) {
		if o, err = s.beforeUninstall(ctx, i, e, o); err != nil {
			return nil, err
		}
	}
	if crd, ok := s.Names.Definition(o.GroupVersionKind().GroupKind()); ok {
		i.crd = crd
		i.step = stepOf(e.Resource, true)
	}

	i.was = o.GetUID()
	i.going = o.GetDeletionTimestamp() != nil
	if reason := reasonToSkip(o); reason != "" {
		i.skip(reason)
	}

	for _, ref := range o.GetOwnerReferences() {
		i.owners = append(i.owners, owner{OwnerReference: ref, controls: isController(ref)})
	}
	if volume := text(o, "spec", "volumeName"); volume != "" && i.isA(claimResource) {
		i.claim = &claim{volume: volume, wasBound: isBound(o)}
	}

	i.anew = append(i.anew, lossesOf(o)...)
	i.issued = issuedTo(o)
	// The snapshot controller derives the status of its objects from the driver.
	i.status.had = i.crd.Name != "" && e.Resource.Group != snapshotGroup && len(statusIn(o)) > 0
	i.status.generation = o.GetGeneration()

	// The managers of the status are not restored. The manager of "scale" is, because it owns the replicas.
	if !i.isControlledPod() {
		i.managed = withoutStatus(o.GetManagedFields())
	}

	status, found := o.Object["status"]
	asNew(o)
	if found && i.crd.Name != "" { // the API server keeps it if the CRD has no subresource for it
		o.Object["status"] = status
	}

	i.object = o
	i.pack()
	return i, nil
}

// revive plans to restore an object that was being deleted, because it is wanted or needed.
func (i *Item) revive() {
	defer i.unpack()()
	i.Action = Create
	i.Reason = ""
	i.going = false
	i.anew = append(i.anew, "it was already being deleted")
	ofDeletion := []string{metav1.FinalizerDeleteDependents, metav1.FinalizerOrphanDependents, "customresourcecleanup.apiextensions.k8s.io"}
	kept := slices.DeleteFunc(i.object.GetFinalizers(), func(f string) bool { return slices.Contains(ofDeletion, f) })
	if len(kept) == 0 {
		kept = nil
	}
	i.object.SetFinalizers(kept)
}

// reasonToSkip returns why an object is not restored, or "". Either a controller recreates it, or restoring it
// would do harm.
func reasonToSkip(o *unstructured.Unstructured) string {
	if o.GetDeletionTimestamp() != nil {
		return "it was already being deleted"
	}
	if finishedJob(o) {
		return runsAgain
	}
	return kubeobject.MadeBy(o)
}

// isRecreated reports whether an existing controller recreates an object that it owns.
func isRecreated(controller string, o *unstructured.Unstructured) bool {
	switch groupKind(o) {
	case "Pod", "EndpointSlice.discovery.k8s.io":
		return true
	case "Job.batch":
		return controller == "CronJob" && o.GetAnnotations()["cronjob.kubernetes.io/instantiate"] != "manual"
	}
	return false
}

// isHistory reports whether an object contains the history of its controller. It is only restored together
// with that controller. If the controller still exists, it has rolled out other versions since: an old
// ReplicaSet would start old pods, or stop the current ones.
func isHistory(o *unstructured.Unstructured) bool {
	return groupKind(o) == "ReplicaSet.apps" || groupKind(o) == "ControllerRevision.apps"
}

func groupKind(o *unstructured.Unstructured) string { return o.GroupVersionKind().GroupKind().String() }

// ownerPath returns the path of an owner of an object in namespace. The path has that namespace even if the owner
// has none.
func (s Snapshot) ownerPath(namespace string, ref metav1.OwnerReference) kubeobject.Path {
	gvk := schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind)
	resource, known := s.Names.Stored(gvk.GroupKind())
	if !known { // its CRD was deleted
		plural, _ := meta.UnsafeGuessKindToResource(gvk)
		resource = plural.GroupResource()
	}
	return kubeobject.Path{Resource: resource, Namespace: namespace, Name: ref.Name}
}
