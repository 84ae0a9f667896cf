package undo

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// reserve reserves the old volume for a claim. A volume whose claim was deleted still has the UID of that claim, and is
// bound to no other.
func (c *Cluster) reserve(ctx context.Context, i *Item, dry []string) error {
	client, err := c.client(volumeKind(), "")
	if err != nil {
		return err
	}

	volume, err := client.Get(ctx, i.claim.volume, metav1.GetOptions{})
	if err != nil {
		return err
	}

	_, err = update(ctx, client, volume, dry, func(volume *unstructured.Unstructured) error {
		// The claim is read after the volume, so that the patch cannot undo a binding that was made in between.
		live, err := c.get(ctx, i.object.GroupVersionKind(), i.Namespace, i.Name)
		if err != nil {
			return err
		}

		has := volumeOf(live)
		hasOtherVolume := has != "" && has != volume.GetName()
		if isBound(live) || hasOtherVolume {
			return nil
		}

		if why, _ := i.obstacle(volume); why != "" {
			return refusal(why)
		}

		ref := map[string]any{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": i.Namespace, "name": i.Name}
		if has != "" {
			ref["uid"] = string(live.GetUID())
		}
		return unstructured.SetNestedMap(volume.Object, ref, "spec", "claimRef")
	})
	return err
}

// keepClaim adds the UID of an existing claim to the volume that it has lost. Without the UID, the claim stays lost.
func (c *Cluster) keepClaim(ctx context.Context, volume *unstructured.Unstructured) error {
	name := text(volume, "spec", "claimRef", "name")
	if name == "" {
		return nil
	}
	live, err := c.get(ctx, corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"), text(volume, "spec", "claimRef", "namespace"), name)
	if volumeOf(live) != volume.GetName() || live.GetDeletionTimestamp() != nil {
		return ofConnection(err)
	}
	return unstructured.SetNestedField(volume.Object, string(live.GetUID()), "spec", "claimRef", "uid")
}

const (
	// bindWait is how long no claim may be bound before undo gives up. The controller retries every 15 seconds.
	bindWait = 40 * time.Second
	bindPoll = 200 * time.Millisecond
)

// mustBind reports whether an item is a claim that must be bound to its old volume at the end.
func (i *Item) mustBind() bool {
	return i.claim != nil && i.claim.volume != "" && i.claim.wasBound && i.change == nil
}

// awaitVolumes waits until the claims among the items are bound, as long as the controller makes progress.
func (c *Cluster) awaitVolumes(ctx context.Context, items []*Item) error {
	waiting := only(items, (*Item).mustBind)
	for limit := time.Now().Add(bindWait); time.Now().Before(limit); {
		err := c.read(ctx, waiting, nil, func(i *Item, live *unstructured.Unstructured, _ error) error {
			i.claim.waits = live != nil && !isBound(live)
			return nil
		})
		if err != nil {
			return err
		}

		before := len(waiting)
		waiting = only(waiting, func(i *Item) bool { return i.claim.waits })
		if len(waiting) == 0 {
			return nil
		}

		if len(waiting) < before {
			limit = time.Now().Add(bindWait)
		}
		if !task.Wait(ctx, bindPoll) {
			return ctx.Err()
		}
	}
	return nil
}

// checkBound fails a claim that is not bound to its old volume at the end.
func (i *Item) checkBound(live *unstructured.Unstructured) {
	has := volumeOf(live)
	switch {
	case !i.isA(claimResource):
	case i.claim == nil || i.claim.volume == "":
		if has != "" && i.Action == Create {
			i.note("its spec.volumeName is " + has + " now")
		}
	case has != "" && has != i.claim.volume:
		i.failOnOtherVolume(has)
	case i.mustBind() && !isBound(live):
		i.fail(fmt.Sprintf("it exists, but was not bound to its volume %s within %s: check its events, and that kube-controller-manager is running", i.claim.volume, bindWait))
	}
}
