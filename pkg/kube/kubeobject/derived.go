package kubeobject

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// IsDerived reports whether the cluster derives all of an object from other objects. That is not true of everything that
// has a controller: an operator generates a Secret again, but with another password. It needs only the kind and the metadata.
func IsDerived(o *unstructured.Unstructured) bool {
	switch o.GroupVersionKind().GroupKind().String() {
	case "Pod", "ReplicaSet.apps", "ControllerRevision.apps", "Job.batch", "EndpointSlice.discovery.k8s.io":
		return IsMade(o)
	}
	if MadeBy(o) != "" {
		return true
	}
	ofPod := slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Kind == "Pod" })
	if !ofPod || !IsMade(o) {
		return false
	}
	hasOwnData := IsSecret(o) || o.GetKind() == "PersistentVolumeClaim"
	return !hasOwnData
}
