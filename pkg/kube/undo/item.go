package undo

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Action is the action for an object in a plan.
type Action string

// The actions.
const (
	Create   Action = "create"   // it does not exist
	Replace  Action = "replace"  // it exists and differs, and is changed: because of force, or to give it back its owner or volume
	Conflict Action = "conflict" // it exists and differs, and is not changed
	Same     Action = "same"     // it exists and does not differ, except for Notes
	Leave    Action = "leave"    // it is not restored, because of Reason
	Fail     Action = "fail"     // it cannot be restored, or its state is unknown, because of Reason
)

// Item is a selected object of a snapshot, an object that belongs to one, or an object that one of them needs.
type Item struct {
	kubeobject.Path
	Needed bool // not selected, but a selected object depends on it
	// Dependent is true if it is not selected, but is deleted with a selected object. force does not replace it.
	Dependent bool
	Action    Action
	Reason    string   // for Leave and Fail
	Cause     error    // for Fail: the error of the decoder or of the API server; nil if there was none. It wraps fs.ErrPermission if reading is forbidden
	Fields    []string // for Replace and Conflict: the fields that differ
	Notes     []string // differences from the object in the snapshot, with the reason
	// Altered contains the fields that the API server or another client has changed in the restored object, or in the
	// dry run. Was is the value in the snapshot, Will the one in the cluster.
	Altered []kubediff.Field
	// Untried is the reason why the API server has not checked the item in a dry run. If it is "", the API
	// server has accepted the item.
	Untried string
	Missed  bool // for Leave: it is missing, and the cluster does not create it again
	Done    bool // it has been restored
	Ending  bool // it is being deleted, and can be created again after that

	Recreated bool // it was deleted, and an object with another UID has its name now
	Explained bool // for Fail: Reason or the plan has the way around Cause

	// Doomed is the name of a volume that will be deleted with the old claim, unless its reclaim policy is
	// set to Retain first.
	Doomed string

	// From the snapshot.
	object   *unstructured.Unstructured  // as it will be created, or its outline if it is packed; nil: it cannot be read
	packed   []byte                      // the object as JSON; nil: it is not packed
	issued   string                      // the result of issuedTo
	status   status                      // only for custom resources
	content  string                      // the content to which a VolumeSnapshot is bound again; "": none
	change   *reversal                   // the change to revert; nil: the whole object is restored
	selector labels.Selector             // it is only selected if it has these labels, which cannot be read
	anew     []string                    // notes that only apply if the object is created
	was      types.UID                   // its UID
	mod      string                      // its resource version
	managed  []metav1.ManagedFieldsEntry // its managed fields
	going    bool                        // it was being deleted
	crd      kubeobject.Path             // the CRD that defines its kind; zero: a built-in kind
	oldCRD   bool                        // it is a CRD of apiextensions.k8s.io/v1beta1, whose schemas may be refused
	claim    *claim                      // nil: it is not a claim that had a volume

	// From the cluster.
	live      *unstructured.Unstructured // before the plan is carried out; nil: it did not exist
	is        types.UID                  // its current UID; "": it does not exist
	ending    *unstructured.Unstructured // the live object, if it was being deleted when the plan was made
	untouched bool                       // it has not been written since the snapshot
	trimmed   bool                       // live is only an outline
	kubelet   string                     // the node that has to confirm the deletion of the live pod; "": none
	unseen    error                      // why it is unknown whether an object that was not selected exists
	taken     []string                   // the notes about its addresses and ports
	patches   bool                       // Replace changes more than its owners and the reservation of its volume
	want      *unstructured.Unstructured // the fields that users write, as they must be at the end
	written   *unstructured.Unstructured // the API server's answer; nil once it has its owners and managed fields

	// Its place among the other items.
	step, depth int
	owners      []owner
	owned       []*Item
	needs       []*Item
	records     []*Item // Helm's records of its release, if that was uninstalled
	used        bool    // an object other than a pod needs it
	recreated   bool    // it is left to its controller
	dataless    *Item   // a claim that it needs, also indirectly, and that is not restored

	completes []deletion // deletions that a controller may complete if this item is restored
}

// The names of resources, as kubeobject.Path prints them.
const (
	crdResource    = "customresourcedefinitions.apiextensions.k8s.io"
	claimResource  = "persistentvolumeclaims"
	volumeResource = "persistentvolumes"
)

func pathOf(resource, namespace, name string) kubeobject.Path {
	return kubeobject.Path{Resource: schema.ParseGroupResource(resource), Namespace: namespace, Name: name}
}

// namespaceOf returns the path of a namespace.
func namespaceOf(name string) kubeobject.Path { return pathOf("namespaces", "", name) }

// isA reports whether the item is an object of a resource.
func (i *Item) isA(resource string) bool { return i.Resource.String() == resource }

// puts reports whether the item changes the cluster.
func (i *Item) puts() bool { return i.Action == Create || i.Action == Replace }

// pending reports whether the item has yet to change the cluster.
func (i *Item) pending() bool { return i != nil && i.puts() && !i.Done }

// active reports whether the item is neither left out nor has failed.
func (i *Item) active() bool { return i.Action != Leave && i.Action != Fail }

// deleted reports whether the object of the snapshot no longer exists. Another one may have its name.
func (i *Item) deleted() bool { return i.live == nil || i.live.GetUID() != i.was }

func (i *Item) fail(reason string) {
	i.Action = Fail
	i.Reason = reason
	i.Done = false
}

// block fails an item because of an obstacle. If it has failed already, the obstacle becomes a note.
func (i *Item) block(obstacle string) {
	if i.Action != Fail {
		i.fail(obstacle)
	} else if i.Reason != obstacle {
		i.note(obstacle)
	}
}

// refuse marks the item as failed if err concerns its object. It returns all other errors.
func (i *Item) refuse(err error) error {
	if err == nil || !isAnswer(err) {
		return err
	}
	i.fail(reason(err))
	i.Cause = err
	return nil
}

// note adds a note, unless it is already there.
func (i *Item) note(text string) {
	if !slices.Contains(i.Notes, text) {
		i.Notes = append(i.Notes, text)
	}
}

func (i *Item) skip(reason string) {
	i.Action = Leave
	i.Reason = reason
}

// again plans to create an item although the object still exists, because it is being deleted.
func (i *Item) again() {
	i.Recreated = false
	i.Action = Create
	i.Reason = ""
	i.Fields = nil
	i.live = nil
	i.is = ""
	i.Ending = true
}

// only returns the items for which keep returns true.
func only(items []*Item, keep func(*Item) bool) []*Item {
	return slices.DeleteFunc(slices.Clone(items), func(i *Item) bool { return !keep(i) })
}

// text returns a field of an object, or "" if the object is nil or the field is not a string.
func text(o *unstructured.Unstructured, fields ...string) string {
	if o == nil {
		return ""
	}
	s, _, _ := unstructured.NestedString(o.Object, fields...)
	return s
}
