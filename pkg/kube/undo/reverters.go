package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// revertersOf returns the tools that apply an object again from their own sources, as text for the user.
func revertersOf(o *unstructured.Unstructured, managed []metav1.ManagedFieldsEntry) (tools []string) {
	labels := o.GetLabels()
	annotations := o.GetAnnotations()
	manages := func(names ...string) bool {
		return slices.ContainsFunc(managed, func(m metav1.ManagedFieldsEntry) bool { return slices.Contains(names, m.Manager) })
	}
	add := func(is bool, tool, what, name string) {
		if name != "" {
			tools = append(tools, fmt.Sprintf("%s (%s %s)", tool, what, name))
		} else if is {
			tools = append(tools, tool)
		}
	}

	application, _, _ := strings.Cut(annotations["argocd.argoproj.io/tracking-id"], ":")
	add(manages("argocd-controller", "argocd-application-controller"), "Argo CD", "application", cmp.Or(application, labels["argocd.argoproj.io/instance"]))
	add(manages("kustomize-controller"), "Flux", "Kustomization", labels["kustomize.toolkit.fluxcd.io/name"])
	add(manages("helm-controller"), "Flux", "HelmRelease", labels["helm.toolkit.fluxcd.io/name"])
	add(labels["app.kubernetes.io/managed-by"] == "Helm", "Helm", "release", annotations["meta.helm.sh/release-name"])
	return tools
}

// revertWarnings returns a warning for each tool that may revert the restored objects.
func revertWarnings(items []*Item) (warnings []string) {
	managed := map[string][]*Item{}
	for _, i := range items {
		differs := i.puts() || i.Action == Conflict
		if !differs || len(i.owners) > 0 { // owned objects copy the labels of their owners
			continue
		}

		tools := revertersOf(i.object, i.managed)
		if i.live != nil {
			tools = revertersOf(i.live, i.live.GetManagedFields())
		}
		for _, tool := range tools {
			managed[tool] = append(managed[tool], i)
		}
	}

	for _, tool := range slices.Sorted(maps.Keys(managed)) {
		first := managed[tool][0]
		objects := first.Resource.String() + "/" + first.Name
		if more := len(managed[tool]) - 1; more > 0 {
			objects += fmt.Sprintf(" and %d more", more)
		}
		warnings = append(warnings, tool+" manages "+objects+", and may revert the undo the next time it applies its sources: correct the sources, too")
	}
	return warnings
}
