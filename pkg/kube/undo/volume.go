package undo

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// claim describes the volume that a PersistentVolumeClaim had.
type claim struct {
	volume    string // name of the PersistentVolume; "": the claim cannot get it back, which the plan reports
	wasBound  bool
	reserves  bool // the volume must be reserved for the claim before it is written
	elsewhere bool // the claim exists, but not on this volume
	swaps     bool // it can get this volume back after it has been deleted
	waits     bool // the claim has been written, and the controller has yet to bind it
}

func volumeKind() schema.GroupVersionKind {
	return corev1.SchemeGroupVersion.WithKind("PersistentVolume")
}

// volumeOf returns the name of a claim's volume. The claim may be nil.
func volumeOf(claim *unstructured.Unstructured) string { return text(claim, "spec", "volumeName") }

// isBound reports whether a claim or a volume is bound. It may be nil.
func isBound(o *unstructured.Unstructured) bool {
	return text(o, "status", "phase") == string(corev1.ClaimBound)
}

func isRetained(volume *unstructured.Unstructured) bool {
	return text(volume, "spec", "persistentVolumeReclaimPolicy") == string(corev1.PersistentVolumeReclaimRetain)
}

// storageDeleted reports whether an object is a volume whose provisioner deletes its storage with it.
func storageDeleted(o *unstructured.Unstructured) bool {
	return o != nil && groupKind(o) == "PersistentVolume" && !isRetained(o) && o.GetAnnotations()["pv.kubernetes.io/provisioned-by"] != ""
}

// findVolume plans how a claim gets its old volume back, and fails the claim if it would not.
func (p *Plan) findVolume(ctx context.Context, i *Item) error {
	name := i.claim.volume
	has := volumeOf(i.live)
	onOldVolume := has == name && isBound(i.live)
	if i.change != nil || onOldVolume {
		return nil
	}

	old := p.byPath[pathOf(volumeResource, "", name)]
	live, err := p.cluster.get(ctx, volumeKind(), "", name)
	if err := ofConnection(err); err != nil {
		return err
	}

	returns := old != nil && old.Action != Leave
	exists := err != nil || live != nil || returns // or it may, or it will
	switch {
	case !exists && i.live != nil:
		i.noteLostVolume(has)
	case !exists:
		return p.cluster.findNewVolume(ctx, i, old)
	case has != "" && has != name:
		i.claim.elsewhere = true
		if live != nil { // deleting the claim does not help if the old volume is taken
			i.checkVolume(live, old, p.cluster.KubectlFlags)
		}
		if i.Action != Fail || i.Doomed != "" {
			i.failOnOtherVolume(has)
			i.claim.swaps = true
		}
	case err != nil:
		i.note("its volume " + name + " could not be checked: " + reason(err))
	case live == nil:
		if storageDeleted(old.object) {
			i.note("the reclaim policy of its volume " + name + " was not Retain, so the storage may no longer exist")
		}
		i.planBinding(p.force)
	default:
		i.checkVolume(live, old, p.cluster.KubectlFlags)
		if i.Action != Fail {
			i.claim.reserves = true
			i.planBinding(p.force)
		}
	}
	return nil
}

// noteLostVolume handles an existing claim whose old volume no longer exists.
func (i *Item) noteLostVolume(has string) {
	note := "its volume " + i.claim.volume + " no longer exists"
	if has != "" && has != i.claim.volume {
		note += ": its spec.volumeName is " + has + " now"
	}
	i.note(note)
	i.claim.volume = ""
}

func (i *Item) failOnOtherVolume(has string) {
	i.Fields = append(i.Fields, "spec.volumeName")
	i.claim.elsewhere = true
	i.fail(fmt.Sprintf("it has the volume %s, and had %s. To get %[2]s back, stop the pods that use the PVC and any tool that applies it, "+
		"delete the PVC, and run undo again. The data that was written since then stays in %[1]s, if that volume is retained", has, i.claim.volume))
}

// planBinding sets the action of a claim whose volume is free for it.
func (i *Item) planBinding(force bool) {
	name := i.claim.volume
	switch {
	case i.live == nil:
	case volumeOf(i.live) == name && i.Action != Conflict:
		i.Action = Replace
		i.Fields = append(i.Fields, "status.phase")
	case !force:
		i.claim.elsewhere = true
		i.fail("it exists, but is not bound to its volume " + name + "; --force binds it")
		return
	default:
		i.Action = Replace
		i.patches = true
		i.Fields = append(i.Fields, "spec.volumeName")
	}

	if i.claim.reserves {
		i.note("its volume " + i.claim.volume + " is kept, and bound to it again")
	}
}

// checkVolume fails a claim that cannot be bound to the live volume. old is the volume in the snapshot, or nil.
func (i *Item) checkVolume(live *unstructured.Unstructured, old *Item, kubectlFlags string) {
	replaced := old != nil && old.object != nil && old.was != live.GetUID()
	why, doomed := i.obstacle(live)
	other := claimOf(live)
	switch {
	case why != "" && !doomed && isBound(live) && other != i.Path:
		i.fail(why + ". The pods of the other PVC may have changed the data, and would lose it. To see them: " + kubectl("describe", other) + kubectlFlags)
	case why != "":
		i.fail(why)
		if doomed {
			i.Doomed = live.GetName()
		}
	case replaced && !reflect.DeepEqual(storageOf(old.object), storageOf(live)):
		i.fail("its volume " + live.GetName() + " was deleted, and the one that has this name now refers to different storage")
	case replaced && storageDeleted(old.object):
		i.note("its volume " + live.GetName() + " was deleted and created again, so it may be empty")
	}
}

// storageOf returns the fields of a volume that specify the location of its data.
func storageOf(volume *unstructured.Unstructured) map[string]any {
	spec, _, _ := unstructured.NestedMap(volume.Object, "spec")
	for _, field := range strings.Fields("accessModes capacity claimRef mountOptions persistentVolumeReclaimPolicy storageClassName volumeAttributesClassName volumeMode") {
		delete(spec, field)
	}
	return spec
}

// obstacle returns why a claim cannot be bound to a volume, or "". doomed is true if Retain would keep the volume's data.
func (i *Item) obstacle(volume *unstructured.Unstructured) (why string, doomed bool) {
	its := "its volume " + volume.GetName()
	phase := corev1.PersistentVolumePhase(text(volume, "status", "phase"))
	namespace := text(volume, "spec", "claimRef", "namespace")
	name := text(volume, "spec", "claimRef", "name")
	uid := text(volume, "spec", "claimRef", "uid")
	released := phase == corev1.VolumeReleased || phase == corev1.VolumeFailed
	reclaimed := released && !isRetained(volume)

	switch {
	case volume.GetDeletionTimestamp() != nil && isRetained(volume):
		return its + " is being deleted, and has to be restored first", false
	case volume.GetDeletionTimestamp() != nil || reclaimed:
		return its + " is being deleted with its data: set its reclaim policy to Retain immediately", true
	case name != "" && (namespace != i.Namespace || name != i.Name):
		return its + " belongs to another PVC now: " + namespace + "/" + name, false
	case uid != "" && uid != string(i.is) && !isRetained(volume):
		return its + " will be deleted with the old PVC, whose deletion has begun: to keep its data, set its reclaim policy to Retain immediately", true
	}
	return "", false
}

// findNewVolume handles a missing claim whose storage was deleted. Without a volume's name, a claim takes any free
// volume of its class, which may contain another user's data. old is its volume in the snapshot, or nil.
func (c *Cluster) findNewVolume(ctx context.Context, i *Item, old *Item) error {
	lost := "its volume " + i.claim.volume + " no longer exists"
	className := text(i.object, "spec", "storageClassName")

	var free []string
	var all bool
	class, err := c.lookUp(ctx, pathOf("storageclasses.storage.k8s.io", "", className))
	if err == nil {
		free, all, err = c.freeVolumes(ctx, className)
	}

	provisioner := text(class, "provisioner")
	provisions := provisioner != "" && provisioner != "kubernetes.io/no-provisioner"
	oldStorageDeleted := old != nil && storageDeleted(old.object)
	getsOtherVolume := provisions || oldStorageDeleted
	switch {
	case err != nil:
		i.note(lost + ": it gets another one, and it is unknown which: " + reason(err))
	case len(free) > 0 && getsOtherVolume:
		i.note(lost + ": it may get one of the free volumes of its StorageClass, with the data that is on it: " + shortList(free, 200))
	case getsOtherVolume:
		note := lost + ": it gets a new, empty one"
		if source := text(i.object, "spec", "dataSource", "name"); source != "" {
			note = lost + ": it gets a new one, with the data of its source " + source
		}
		if !all {
			note += ", unless its StorageClass has a free volume"
		}
		i.note(note)
	default:
		i.fail(lost + ", and its StorageClass has no provisioner, so the PVC would bind to any free volume: create a volume with that name, and run undo again")
	}

	dropFields(i.object, "volumeName")
	i.claim.volume = ""
	return ofConnection(err)
}

// freeVolumes returns the names of the volumes of a class that are not reserved for a claim. No selector finds them,
// so it reads only one page. all is false if the cluster may have more volumes.
func (c *Cluster) freeVolumes(ctx context.Context, class string) (names []string, all bool, err error) {
	type sample struct {
		free map[string][]string // by class
		read int
	}

	volumes := shelf{kind: volumeKind()}
	s, err := once(c, volumes, func() (*sample, error) {
		s := &sample{free: map[string][]string{}}
		return s, c.visit(ctx, volumes, func(v *unstructured.Unstructured) bool {
			if class := text(v, "spec", "storageClassName"); claimOf(v).Name == "" {
				s.free[class] = append(s.free[class], v.GetName())
			}
			s.read++
			return s.read < pageSize
		})
	})
	return s.free[class], s.read < pageSize, err
}

// checkData holds back an item that would start without its data, because a claim that it needs is not restored. Its
// controller would create an empty one. The items before it must have been checked.
func (p *Plan) checkData(i *Item) {
	if i.isA(claimResource) {
		for _, n := range i.needs {
			if i.pending() && n.isA(volumeResource) && n.Action == Fail && n.live == nil {
				i.fail("its volume " + n.Name + ": " + n.Reason)
			}
		}
		boundElsewhere := i.claim != nil && i.claim.elsewhere && !p.force
		if i.Action == Fail && (i.live == nil || i.Ending || boundElsewhere) {
			i.dataless = i
		}
		return
	}

	for _, earlier := range i.before() {
		if earlier.dataless != nil && (i.returns() || i.Action == Fail) {
			i.dataless = earlier.dataless
		}
	}

	recreated := i.Action == Replace && !i.patches
	if i.dataless == nil || !i.pending() || recreated {
		return
	}

	why := "it would start without the data of the PVC " + i.dataless.Name
	if i.dataless.claim != nil && i.dataless.claim.elsewhere {
		why += "; --force restores it anyway"
	}
	i.fail(why)
}
