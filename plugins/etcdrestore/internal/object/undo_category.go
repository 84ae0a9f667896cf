package object

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kubeschema "k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// builtinAll contains the built-in resources of "kubectl get all". API servers do not store this list in etcd.
const builtinAll = "pods replicationcontrollers services daemonsets.apps deployments.apps replicasets.apps statefulsets.apps " +
	"horizontalpodautoscalers.autoscaling cronjobs.batch jobs.batch"

// expand returns the resources in a list of resources and categories, and reports whether it contains a category.
func (o *UndoOptions) expand(ix *kubeobject.Index, names *kubeobject.Names, list string) (all []kubeschema.GroupResource, hasCategory bool, _ error) {
	for name := range strings.SplitSeq(list, ",") {
		resources, unknown := o.resources(names, name)
		if unknown == nil {
			all = append(all, resources...)
			continue
		}

		resources, err := category(ix, strings.TrimSpace(name))
		if err != nil {
			return nil, false, err
		}
		if len(resources) == 0 {
			return nil, false, unknown
		}
		all = append(all, resources...)
		hasCategory = true
	}
	return all, hasCategory, nil
}

// category returns the resources in a category, such as "all". It skips CRDs that cannot be read.
func category(ix *kubeobject.Index, name string) (resources []kubeschema.GroupResource, _ error) {
	if name == "all" {
		for r := range strings.FieldsSeq(builtinAll) {
			resources = append(resources, kubeschema.ParseGroupResource(r))
		}
	}

	for e := range ix.Of(kubeschema.GroupResource{Group: "apiextensions.k8s.io", Resource: "customresourcedefinitions"}) {
		crd, err := ix.Object(e)
		if kubeobject.IsOfValue(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		categories, _, _ := unstructured.NestedStringSlice(crd.Object, "spec", "names", "categories")
		if slices.Contains(categories, name) {
			resources = append(resources, kubeschema.ParseGroupResource(e.Name))
		}
	}
	return resources, nil
}
