package undo

import (
	"cmp"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// grant is a role binding that lets service accounts change objects, and so remove their finalizers. A finalizer does
// not name its controller, so this permission is the only sign of it.
type grant struct {
	binding, role kubeobject.Path
	accounts      []kubeobject.Path // an empty name or namespace stands for all
	rules         []rbacv1.PolicyRule
}

// grants returns the grants in the snapshot, or none if no item could use them.
func (g *gatherer) grants() (all []grant, err error) {
	relevant := func(i *Item) bool { return i.puts() && (i.Resource.Group == rbacGroup || i.account().Name != "") }
	if !slices.ContainsFunc(g.Items, relevant) {
		return nil, nil
	}

	for _, resource := range []string{"rolebindings", "clusterrolebindings"} {
		for e := range g.from.Index.Of(schema.GroupResource{Group: rbacGroup, Resource: resource}) {
			found, err := g.from.grant(e.Path)
			if err != nil {
				return nil, err
			}
			if len(found.accounts) > 0 && len(found.rules) > 0 {
				all = append(all, found)
			}
		}
	}
	return all, nil
}

// grant reads a binding and its role.
func (s Snapshot) grant(path kubeobject.Path) (grant, error) {
	binding, err := decode[rbacv1.RoleBinding](s, path)
	if err != nil {
		return grant{}, err
	}

	g := grant{binding: path, role: pathOf("clusterroles."+rbacGroup, "", binding.RoleRef.Name)}
	if binding.RoleRef.Kind == "Role" {
		g.role = pathOf("roles."+rbacGroup, path.Namespace, binding.RoleRef.Name)
	}

	for _, subject := range binding.Subjects {
		words := strings.Split(subject.Name+":::", ":") // system:serviceaccount[s]:NAMESPACE:NAME
		switch {
		case subject.Kind == rbacv1.ServiceAccountKind:
			namespace := cmp.Or(subject.Namespace, path.Namespace)
			g.accounts = append(g.accounts, pathOf("serviceaccounts", namespace, subject.Name))
		case words[0] == "system" && strings.TrimSuffix(words[1], "s") == "serviceaccount":
			g.accounts = append(g.accounts, pathOf("serviceaccounts", words[2], words[3]))
		}
	}

	role, err := decode[rbacv1.Role](s, g.role)
	g.rules = slices.DeleteFunc(role.Rules, func(r rbacv1.PolicyRule) bool {
		return !covers(r.Verbs, "update") && !covers(r.Verbs, "patch")
	})
	return g, err
}

// decode returns an object of the snapshot, or the zero value if it is missing or cannot be read.
func decode[T any](s Snapshot, path kubeobject.Path) (typed T, err error) {
	e, found := s.find(path)
	if !found {
		return typed, nil
	}
	o, err := s.Index.Object(e)
	if err == nil {
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &typed) // invalid fields grant nothing
	}
	return typed, ofDatabase(err)
}

// covers reports whether a list in a rule includes a word.
func covers(list []string, word string) bool {
	return slices.Contains(list, word) || slices.Contains(list, "*")
}

// allows reports whether the accounts may change objects of a resource.
func (g grant) allows(r schema.GroupResource) bool {
	return slices.ContainsFunc(g.rules, func(rule rbacv1.PolicyRule) bool {
		return covers(rule.APIGroups, r.Group) && covers(rule.Resources, r.Resource)
	})
}

// enabledBy reports whether restoring an item starts pods with this grant, or gives it back to running pods. account is
// the item's service account.
func (g grant) enabledBy(i *Item, account kubeobject.Path) bool {
	if i.Action == Replace && !i.patches {
		return false
	}
	if i.Path == g.binding || i.Path == g.role {
		return true
	}
	includes := func(a kubeobject.Path) bool {
		return (a.Namespace == "" || a.Namespace == account.Namespace) && (a.Name == "" || a.Name == account.Name)
	}
	return account.Name != "" && slices.ContainsFunc(g.accounts, includes)
}

// account returns the service account that an item is, or with which it starts pods. It is zero for other items.
func (i *Item) account() kubeobject.Path {
	if i.isA("serviceaccounts") {
		return i.Path
	}
	if i.object == nil || stepOf(i.Resource, false) != workloads {
		return kubeobject.Path{}
	}

	o := i.whole()
	if replicas, found, _ := unstructured.NestedInt64(o.Object, "spec", "replicas"); found && replicas == 0 {
		return kubeobject.Path{}
	}

	for _, r := range referencesOf(o) {
		if r.resource == "serviceaccounts" {
			return pathOf(r.resource, i.Namespace, cmp.Or(text(o, strings.Split(r.field, ".")...), "default"))
		}
	}
	return kubeobject.Path{}
}
