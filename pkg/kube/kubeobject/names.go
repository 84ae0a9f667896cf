package kubeobject

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// Names contains the kinds of a cluster: the built-in ones, and those that the CRDs in its keyspace define.
type Names struct {
	kinds []Kind
	keys  []schema.GroupResource // the resources of all objects, even without a known kind
	plain []schema.GroupResource // the first elements of foreign keys
	seen  []Kind                 // the kinds of objects without a CRD, such as those of an aggregated API server
}

// BuiltinNames returns the names of the built-in kinds.
func BuiltinNames() *Names { return &Names{kinds: builtinKinds()} }

// Names adds the kinds that the CRDs define to the built-in ones. If a CRD cannot be read or decrypted, its
// objects can only be found by the resource name in their keys, and by their kind.
func (ix *Index) Names() (*Names, error) {
	n := BuiltinNames()
	for _, u := range ix.Usage {
		if u.Foreign {
			n.plain = append(n.plain, u.Resource)
		} else {
			n.keys = append(n.keys, u.Resource)
		}
	}

	for e := range ix.Of(crdResource()) {
		o, err := ix.Object(e)
		if err != nil {
			if IsOfValue(err) {
				continue
			}
			return nil, err
		}
		if k, ok := customKind(o.Object); ok {
			n.kinds = append(n.kinds, k)
		}
	}

	for _, r := range n.keys {
		if !slices.ContainsFunc(n.kinds, func(k Kind) bool { return k.Resource == r }) {
			stored := ix.kinds[r]
			n.seen = append(n.seen, Kind{Resource: r, Group: cmp.Or(stored.Group, r.Group), Kind: stored.Kind, Plural: strings.ToLower(r.Resource)})
		}
	}
	return n, nil
}

func crdResource() schema.GroupResource {
	return schema.GroupResource{Group: "apiextensions.k8s.io", Resource: "customresourcedefinitions"}
}

// Resolve returns the resource for a name that a user gives: its plural, singular, kind or short name, with
// or without ".GROUP". Case does not matter. It also accepts a name that a table has shortened with "…", and the first
// element of foreign keys.
func (n *Names) Resolve(name string) (schema.GroupResource, error) {
	found := n.candidates(name)
	switch len(found) {
	case 0:
		return schema.GroupResource{}, fmt.Errorf("%w: %q", ErrResource, name)
	case 1:
		return found[0], nil
	}

	var full []string
	for _, r := range found {
		full = append(full, r.String())
	}
	return schema.GroupResource{}, ambiguous{fmt.Errorf("%w: %q is one of %s", ErrResource, name, strings.Join(full, ", "))}
}

// ambiguous is the error for a name that fits several resources.
type ambiguous struct{ error }

func (e ambiguous) Unwrap() error { return e.error }

// Ambiguous marks the error for callers that would otherwise try the name elsewhere.
func (ambiguous) Ambiguous() {}

// candidates returns the resources that a name fits best.
func (n *Names) candidates(name string) []schema.GroupResource {
	asked := strings.ToLower(name)
	word, group, _ := strings.Cut(asked, ".")
	begin, shortened := strings.CutSuffix(name, "…")

	ofKeys := func(all []schema.GroupResource, fits func(string) bool) []schema.GroupResource {
		return slices.DeleteFunc(slices.Clone(all), func(r schema.GroupResource) bool { return !fits(r.String()) })
	}
	ofKinds := func(all []Kind, fits func(Kind) bool) (found []schema.GroupResource) {
		for _, k := range all {
			if word != "" && k.hasName(word) && fits(k) && !slices.Contains(found, k.Resource) {
				found = append(found, k.Resource)
			}
		}
		return found
	}
	inExactGroup := func(k Kind) bool { return group != "" && k.Group == group }

	for _, found := range [][]schema.GroupResource{
		ofKeys(n.keys, func(full string) bool { return strings.EqualFold(full, name) }),
		ofKinds(n.kinds, inExactGroup),
		ofKinds(n.seen, inExactGroup),
		ofKinds(n.kinds, func(k Kind) bool { return !k.Custom && k.inGroup(group) }), // like kubectl, prefer built-in resources
		n.withKeys(ofKinds(n.kinds, func(k Kind) bool { return k.inGroup(group) })),
		ofKeys(n.plain, func(full string) bool { return full == name }),
		ofKinds(n.seen, func(Kind) bool { return word == asked }),
		ofKeys(n.keys, func(full string) bool { return strings.HasPrefix(strings.ToLower(full), asked+".") && word == asked }),
		ofKeys(n.plain, func(full string) bool { return strings.EqualFold(full, name) }),
		ofKeys(slices.Concat(n.keys, n.plain), func(full string) bool { return shortened && strings.HasPrefix(full, begin) }),
	} {
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

// withKeys returns the resources that have keys. If none has any, or if there is only one resource, it returns
// all.
func (n *Names) withKeys(found []schema.GroupResource) []schema.GroupResource {
	if len(found) < 2 {
		return found
	}
	some := slices.DeleteFunc(slices.Clone(found), func(r schema.GroupResource) bool { return !slices.Contains(n.keys, r) })
	if len(some) > 0 {
		return some
	}
	return found
}

// Stored returns the resource under which objects of a kind are stored.
func (n *Names) Stored(gk schema.GroupKind) (schema.GroupResource, bool) {
	for _, k := range n.kinds {
		if k.Kind == gk.Kind && k.Group == gk.Group {
			return k.Resource, true
		}
	}
	return schema.GroupResource{}, false
}

// Definition returns the path of the CRD that defines a kind.
func (n *Names) Definition(gk schema.GroupKind) (Path, bool) {
	for _, k := range n.kinds {
		if k.Custom && k.Kind == gk.Kind && k.Group == gk.Group {
			return Path{Resource: crdResource(), Name: k.Resource.String()}, true
		}
	}
	return Path{}, false
}

// hasName reports whether word is the plural, singular, kind or short name of k.
func (k Kind) hasName(word string) bool {
	return word == k.Plural || word == k.Singular || word == strings.ToLower(k.Kind) || slices.Contains(k.Short, word)
}

// inGroup reports whether the kind belongs to group. As in kubectl, group can begin with a version, and its end
// can be missing. An empty group matches all.
func (k Kind) inGroup(group string) bool {
	if group == "" || k.Group == group || k.Resource.Group == group {
		return true
	}
	if version, unversioned, _ := strings.Cut(group, "."); isVersion(version) && k.Group != "" && k.Group == unversioned {
		return true
	}
	return k.Group != "" && strings.HasPrefix(k.Group, group)
}

// isVersion reports whether a word is an API version such as v1beta1, rather than the beginning of a group.
func isVersion(word string) bool {
	return len(word) > 1 && word[0] == 'v' && word[1] >= '0' && word[1] <= '9'
}

// Kind contains the names of a kind of objects.
type Kind struct {
	Resource schema.GroupResource // as in keys
	Group    string               // as in apiVersion; some built-in kinds have several
	Kind     string
	Plural   string
	Singular string
	Short    []string
	Custom   bool // a CRD defines it
}

// builtinKinds returns the kinds of client-go's scheme, and the two other built-in kinds:
// CustomResourceDefinition and APIService.
func builtinKinds() []Kind {
	groups := builtinGroups()
	short := shortNames()
	var kinds []Kind
	seen := map[schema.GroupKind]bool{}
	for gvk, plural := range storable() {
		if seen[gvk.GroupKind()] {
			continue
		}
		seen[gvk.GroupKind()] = true
		kinds = append(kinds, Kind{
			Resource: schema.GroupResource{Group: groups[plural], Resource: plural},
			Group:    gvk.Group, Kind: gvk.Kind, Plural: plural, Singular: strings.ToLower(gvk.Kind), Short: short[plural],
		})
	}

	for group, kind := range map[string]string{"apiextensions.k8s.io": "CustomResourceDefinition", "apiregistration.k8s.io": "APIService"} {
		plural := strings.ToLower(kind) + "s"
		kinds = append(kinds, Kind{
			Resource: schema.GroupResource{Group: group, Resource: plural},
			Group:    group, Kind: kind, Plural: plural, Singular: strings.ToLower(kind), Short: short[plural],
		})
	}

	slices.SortFunc(kinds, func(a, b Kind) int {
		return strings.Compare(a.Plural+"."+a.Group, b.Plural+"."+b.Group)
	})
	return kinds
}

// storable returns the kinds of client-go's scheme that have metadata, with their plurals.
func storable() map[schema.GroupVersionKind]string {
	object := reflect.TypeFor[metav1.Object]()
	kinds := map[schema.GroupVersionKind]string{}
	for gvk, typ := range scheme.Scheme.AllKnownTypes() {
		if reflect.PointerTo(typ).Implements(object) && gvk.Version != "__internal" {
			plural, _ := meta.UnsafeGuessKindToResource(gvk)
			kinds[gvk] = plural.Resource
		}
	}
	return kinds
}

// builtinGroups returns the group of each built-in resource, because keys do not contain it. If a resource
// is in several groups, it returns the one in which current API servers store it.
func builtinGroups() map[string]string {
	groups := map[string]string{}
	for gvk, plural := range storable() {
		group, found := groups[plural]
		order := cmp.Or(cmp.Compare(rank(gvk.Group), rank(group)), cmp.Compare(gvk.Group, group))
		if !found || order < 0 {
			groups[plural] = gvk.Group
		}
	}
	return groups
}

// rank orders groups that have the same resource: the lowest is preferred.
func rank(group string) int {
	switch group {
	case "": // "events" is also in events.k8s.io
		return 0
	case "extensions": // all of its resources have moved to other groups
		return 2
	}
	return 1
}

// shortNames returns kubectl's short names for built-in resources. kubectl gets them through API discovery,
// and they are not stored in etcd.
func shortNames() map[string][]string {
	return map[string][]string{
		"certificatesigningrequests": {"csr"},
		"componentstatuses":          {"cs"},
		"configmaps":                 {"cm"},
		"cronjobs":                   {"cj"},
		"customresourcedefinitions":  {"crd", "crds"},
		"daemonsets":                 {"ds"},
		"deployments":                {"deploy"},
		"endpoints":                  {"ep"},
		"events":                     {"ev"},
		"horizontalpodautoscalers":   {"hpa"},
		"ingresses":                  {"ing"},
		"ipaddresses":                {"ip"},
		"limitranges":                {"limits"},
		"namespaces":                 {"ns"},
		"networkpolicies":            {"netpol"},
		"nodes":                      {"no"},
		"persistentvolumeclaims":     {"pvc"},
		"persistentvolumes":          {"pv"},
		"poddisruptionbudgets":       {"pdb"},
		"podsecuritypolicies":        {"psp"},
		"pods":                       {"po"},
		"priorityclasses":            {"pc"},
		"replicasets":                {"rs"},
		"replicationcontrollers":     {"rc"},
		"resourcequotas":             {"quota"},
		"serviceaccounts":            {"sa"},
		"services":                   {"svc"},
		"statefulsets":               {"sts"},
		"storageclasses":             {"sc"},
		"volumeattributesclasses":    {"vac"},
	}
}

// customKind reads the names in a CustomResourceDefinition of any version.
func customKind(crd map[string]any) (Kind, bool) {
	text := func(fields ...string) string {
		s, _, _ := unstructured.NestedString(crd, fields...) // "" if it is not a string
		return s
	}

	short, _, _ := unstructured.NestedStringSlice(crd, "spec", "names", "shortNames")
	k := Kind{
		Group:    text("spec", "group"),
		Kind:     text("spec", "names", "kind"),
		Plural:   text("spec", "names", "plural"),
		Singular: text("spec", "names", "singular"),
		Short:    short,
		Custom:   true,
	}
	k.Resource = schema.GroupResource{Group: k.Group, Resource: k.Plural}
	return k, !slices.Contains([]string{k.Group, k.Kind, k.Plural}, "")
}
