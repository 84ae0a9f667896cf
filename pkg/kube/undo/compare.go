package undo

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// inspect compares items with the objects in the cluster, and sets their actions.
func (c *Cluster) inspect(ctx context.Context, items []*Item, force bool, tell func(done, total int)) error {
	items = only(items, func(i *Item) bool { return i.Action != Leave || !i.isA("events") })
	return c.read(ctx, items, tell, func(i *Item, live *unstructured.Unstructured, err error) error {
		defer i.trimLive()
		i.live = live
		i.is = ""
		if live != nil {
			i.is = live.GetUID()
			i.kubelet = kubeletOf(live)
			i.Recreated = i.was != "" && i.deleted()
		}

		skipped := i.object == nil || i.Action == Leave
		i.untouched = !skipped && i.isUntouched()
		changed := !i.Needed && !i.untouched
		if err == nil && !skipped && (live == nil || changed) {
			err = c.serve(ctx, i)
		}

		switch {
		case i.Action == Leave:
		case err != nil && i.Needed && i.claim == nil: // if it is missing, the API server or the kubelet reports that
			i.unseen = err
			i.skip("it could not be checked")
		case i.object == nil:
			i.compareUndecodable()
		case apierrors.IsForbidden(err):
			i.fail(reason(err))
			i.Cause = fmt.Errorf("%w: %w", fs.ErrPermission, err)
		case err != nil:
			return i.refuse(err)
		case live == nil && i.change != nil:
			i.fail("it no longer exists: to restore it, run undo without --change")
		case live != nil:
			if !i.untouched {
				defer i.unpack()()
			}
			i.compare(force, c.KubectlFlags)
			i.compareStatus(c.RestoreStatus, force)
		}
		return ofConnection(err)
	})
}

// compareUndecodable handles an item that has failed because its object cannot be decoded from the snapshot. It clears
// the failure if the live object shows that there is nothing to restore.
func (i *Item) compareUndecodable() {
	if i.live == nil {
		return
	}

	mayDiffer := i.live.GetResourceVersion() != i.mod
	suffices := i.Needed && i.live.GetDeletionTimestamp() == nil // a mere dependency only has to exist, and to stay
	if mayDiffer && !suffices {
		return
	}

	// The labels in the snapshot are unknown, so the live ones decide.
	if i.selector != nil && !i.selector.Matches(labels.Set(i.live.GetLabels())) {
		i.skip("it is not selected")
		return
	}

	i.Action = Same
	i.Reason = ""
	i.Cause = nil
	i.was = i.is // adopt the live UID, so that the object does not count as deleted
}

// compare sets the action of an item whose object exists.
func (i *Item) compare(force bool, kubectlFlags string) {
	i.Ending = i.live.GetDeletionTimestamp() != nil
	if i.Ending {
		i.fail("it is being deleted, and can only be created again after that")
		if finalizers := i.live.GetFinalizers(); len(finalizers) > 0 {
			i.Reason += ". Its finalizers are " + strings.Join(finalizers, ", ")
		}
		if i.change != nil {
			i.Ending = false // waiting does not help
			i.Reason += ". To restore it, run undo without --change"
		}
		return
	}

	i.acceptBinding(i.live)
	i.Fields = i.differs()
	patches := true
	uninstalled := isRecord(i.Path) && !i.deleted() && isUninstalled(i.live) && !isUninstalled(i.object)

	switch {
	case uninstalled: // this is how Helm deletes with --keep-history
		i.Action = Replace
		i.note("helm uninstall has marked this release record, which would block helm upgrade")
	case len(i.Fields) == 0 && i.lacksManagers():
		i.Action = Replace
		i.Fields = []string{"metadata.managedFields"}
		patches = false
	case i.Needed, len(i.Fields) == 0:
		i.Action = Same
		i.Fields = nil
	case force && !i.Dependent:
		i.Action = Replace
	case i.change != nil && len(i.change.conflicts) == 0: // reverting it overwrites no later change
		i.Action = Replace
	default:
		i.Action = Conflict
	}

	if i.Namespace == metav1.NamespaceSystem && i.Name == "kubeadm-config" && len(i.Fields) > 0 {
		i.note("an etcd restore changes dataDir, and kubeadm upgrade fails with an outdated value: run status afterwards to check it")
	}

	i.patches = patches && i.Action == Replace
	if i.packed == nil {
		i.want = kubeobject.Written(i.live)
	}

	if !i.Needed && i.change == nil && !i.untouched {
		i.noteIssued()
		i.noteAssigned(i.live, kubectlFlags)
	}
}

// isUntouched reports whether the live object has not been written since the snapshot. Its revision alone does not show
// that, because revisions repeat after a restore without a revision bump.
func (i *Item) isUntouched() bool {
	if i.change != nil || i.deleted() || i.live.GetResourceVersion() != i.mod {
		return false
	}
	stored := kubeobject.Written(i.whole())
	stored.SetManagedFields(i.managed)
	live := kubeobject.Written(i.live)
	live.SetManagedFields(withoutStatus(i.live.GetManagedFields()))
	return kubediff.SameWrite(stored, live)
}

// differs returns the fields in which the live object differs from the planned one.
func (i *Item) differs() (fields []string) {
	if i.change != nil {
		will := i.change.apply(i.live)
		if len(i.change.conflicts) > 0 && !i.change.force {
			return i.change.conflicts
		}
		return paths(will, kubeobject.Written(i.live))
	}
	if i.untouched {
		return nil
	}
	return paths(kubeobject.Written(i.object), kubeobject.Written(i.live))
}

func paths(a, b *unstructured.Unstructured) (fields []string) {
	for _, f := range kubediff.Fields(a, b, false) {
		fields = append(fields, f.Path)
	}
	return fields
}

// noteAssigned adds notes about values that the cluster assigns, and that undo does not change in an existing object.
func (i *Item) noteAssigned(live *unstructured.Unstructured, kubectlFlags string) {
	differs := func(what string, field ...string) {
		was := text(i.object, field...)
		is := text(live, field...)
		if was != is && was != "" && is != "" {
			i.note(fmt.Sprintf("its %s is %s now, and was %s", what, is, was))
		}
	}

	switch groupKind(live) {
	case "Service":
		differs("clusterIP", "spec", "clusterIP")
		if (text(i.object, "spec", "clusterIP") == "None") != (text(live, "spec", "clusterIP") == "None") {
			i.note("a Service cannot be changed to or from headless. Delete it, and run undo again; its DNS name does not resolve in between: " +
				kubectl("delete", i.Path) + kubectlFlags)
		}
	case "Node":
		differs("podCIDR", "spec", "podCIDR")
		differs("providerID", "spec", "providerID")
	case "PersistentVolume":
		differs("PVC", "spec", "claimRef", "name")
		differs("PVC's namespace", "spec", "claimRef", "namespace")
	}

	for _, ref := range live.GetOwnerReferences() {
		if !slices.ContainsFunc(i.owners, func(o owner) bool { return o.names(ref) }) {
			i.note("it has a new owner in ownerReferences: " + ref.Kind + " " + ref.Name)
		}
	}
}

// names reports whether a reference names this owner, with any UID.
func (o owner) names(ref metav1.OwnerReference) bool { return o.Kind == ref.Kind && o.Name == ref.Name }
