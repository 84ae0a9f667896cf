package undo

import (
	"cmp"
	"iter"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// The steps in which resources are created.
const (
	definitions = iota // kinds of objects
	namespaces         // also volumes and their classes
	claims             // before anything that would create them
	accounts           // before their tokens
	settings           // objects that others read or refer to
	services           // before their pods, which get environment variables for them; also role bindings
	custom
	workloads
	guards // quotas, webhooks and the like, which would check all objects that are created after them
)

// stepOf returns the step of a resource. Except for claims, the order follows that of a Helm installation
// (helm.sh/helm, pkg/releaseutil/kind_sorter.go).
func stepOf(r schema.GroupResource, isCustom bool) int {
	switch r.String() {
	case crdResource:
		return definitions
	case "namespaces", volumeResource, "storageclasses.storage.k8s.io":
		return namespaces
	case claimResource:
		return claims
	case "serviceaccounts":
		return accounts
	case "services", "rolebindings." + rbacGroup, "clusterrolebindings." + rbacGroup:
		return services
	case "pods", "replicationcontrollers":
		return workloads
	case "resourcequotas": // until its controller has counted the objects, a new quota refuses all that it limits
		return guards
	}

	switch r.Group {
	case "apps", "batch":
		return workloads
	case "autoscaling", "admissionregistration.k8s.io", "apiregistration.k8s.io":
		return guards
	}

	if isCustom {
		return custom
	}
	return settings
}

// before returns the items that must be created before this one. If a controller may act on it, these include the
// items that it owns, because the controller would create them again with other content.
func (i *Item) before() []*Item {
	if i.step < custom {
		return i.needs
	}
	return slices.Concat(i.needs, i.owned)
}

func compareTurns(a, b *Item) int {
	return cmp.Or(cmp.Compare(a.step, b.step), cmp.Compare(a.depth, b.depth))
}

// sort sorts the items by their steps. It moves each item behind those that must be created before it.
func sort(items []*Item) {
	placed := map[*Item]bool{}
	var place func(*Item)
	place = func(i *Item) {
		if placed[i] {
			return
		}
		placed[i] = true // set before the recursion, because owners may refer to each other in a circle
		for _, earlier := range i.before() {
			place(earlier)
			if compareTurns(earlier, i) >= 0 {
				i.step = earlier.step
				i.depth = earlier.depth + 1
			}
		}
	}

	for _, i := range items {
		place(i)
	}

	slices.SortFunc(items, func(a, b *Item) int {
		return cmp.Or(compareTurns(a, b), cmp.Compare(a.Namespace, b.Namespace),
			cmp.Compare(a.Resource.String(), b.Resource.String()), cmp.Compare(a.Name, b.Name))
	})
}

// turns divides sorted items into groups whose items can be created simultaneously.
func turns(items []*Item) iter.Seq[[]*Item] {
	return func(yield func([]*Item) bool) {
		for len(items) > 0 {
			end := slices.IndexFunc(items, func(i *Item) bool { return compareTurns(i, items[0]) != 0 })
			if end < 0 {
				end = len(items)
			}
			if !yield(items[:end]) {
				return
			}
			items = items[end:]
		}
	}
}
