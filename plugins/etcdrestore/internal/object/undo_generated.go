package object

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
)

// isGenerated reports whether Kubernetes derives an object from others, as it does with the ReplicaSets and pods of a
// Deployment. It returns false if that is unknown.
func isGenerated(ix *kubeobject.Index, p kubeobject.Path) bool {
	e, found := entryOf(ix, p)
	if !found {
		return false
	}
	m, err := ix.Metadata(e)
	if err != nil {
		return false
	}

	if controller := metav1.GetControllerOf(m); controller != nil {
		switch p.Resource.String() {
		case "pods", "replicasets.apps", "controllerrevisions.apps":
			return true
		case "jobs.batch":
			return controller.Kind == "CronJob"
		}
	}
	return kubeobject.MadeBy(kubeobject.Stub(m)) != ""
}

// entryOf returns the entry of an object.
func entryOf(ix *kubeobject.Index, p kubeobject.Path) (kubeobject.Entry, bool) {
	if p.Namespace == "" {
		p.Namespace = "-" // otherwise Find would search all objects of the resource
	}
	found := ix.Find(p.Resource, p.Namespace, p.Name)
	if len(found) == 0 {
		return kubeobject.Entry{}, false
	}
	return found[0], true
}

// withoutGenerated returns the changes of the objects that are not generated.
func withoutGenerated(ix *kubeobject.Index, changes []undo.Change) []undo.Change {
	return slices.DeleteFunc(slices.Clone(changes), func(c undo.Change) bool { return isGenerated(ix, c.Path) })
}
