package contents

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// The limits of the output.
const (
	maxCauses  = 50 // sentences of one kind; further missing objects are only counted
	maxObjects = 20 // names in a sentence; further ones are only counted
)

// search contains the affected objects, by the name of the missing one.
type search struct {
	*kubeobject.Index
	names *kubeobject.Names

	damaged                  []string // keys
	namespaces, crds, owners map[string][]string
	unchecked                int
}

// DescribeDangling returns a sentence for each problem of the objects in a keyspace, or one that says that there is none.
func DescribeDangling(ctx context.Context, view *keyspace.View) ([]string, error) {
	index, err := kubeobject.Open(ctx, view, kubeobject.Options{})
	if err != nil {
		return nil, err
	}
	s := search{Index: index, namespaces: map[string][]string{}, crds: map[string][]string{}, owners: map[string][]string{}}
	if s.names, err = index.Names(); err != nil {
		return nil, err
	}

	defined := s.definedResources()
	for e := range index.All() {
		if e.Foreign || kubeobject.Unserved(e.Resource) {
			continue
		}

		if e.Namespace != "" && !s.has("namespaces", e.Namespace) {
			s.namespaces[e.Namespace] = append(s.namespaces[e.Namespace], nameOf(e.Path))
		}
		if crd := e.Resource.String(); !defined[e.Resource] {
			s.crds[crd] = append(s.crds[crd], path.Join(e.Namespace, e.Name))
		}
		if err := errors.Join(ctx.Err(), s.checkValue(e)); err != nil {
			return nil, err
		}
	}
	return s.sentences(), nil
}

func nameOf(p kubeobject.Path) string {
	return p.Resource.String() + " " + path.Join(p.Namespace, p.Name)
}

// has reports whether an object without a namespace exists in a directory of the keys.
func (s *search) has(dir, name string) bool {
	_, found := s.Key(path.Join(s.Prefix, dir, name))
	return found
}

// definedResources returns the resources that are built in, have a CRD, or belong to another API server.
func (s *search) definedResources() map[schema.GroupResource]bool {
	aggregated := map[string]bool{}
	for e := range s.Of(schema.GroupResource{Group: "apiregistration.k8s.io", Resource: "apiservices"}) {
		if o, err := s.Object(e); err == nil { // checkValue reports the error
			service, _, _ := unstructured.NestedString(o.Object, "spec", "service", "name")
			_, group, _ := strings.Cut(e.Name, ".")
			aggregated[group] = aggregated[group] || service != ""
		}
	}

	defined := map[schema.GroupResource]bool{}
	builtin := kubeobject.BuiltinNames()
	for _, u := range s.Usage {
		r := u.Resource
		_, err := builtin.Resolve(r.String())
		defined[r] = err == nil || !strings.Contains(r.Group, ".") || aggregated[r.Group] ||
			s.has("apiextensions.k8s.io/customresourcedefinitions", r.String())
	}
	return defined
}

func (s *search) checkValue(e kubeobject.Entry) error {
	o, err := s.Object(e)
	switch {
	case errors.Is(err, kubeobject.ErrEncrypted), errors.Is(err, kubeobject.ErrUnknownKind):
		s.unchecked++
	case kubeobject.IsOfValue(err):
		s.damaged = append(s.damaged, e.Key)
	case err != nil:
		return err
	default:
		refs := o.GetOwnerReferences()
		if len(refs) > 0 && !slices.ContainsFunc(refs, func(ref metav1.OwnerReference) bool { return s.mayExist(e.Namespace, ref) }) {
			owner := refs[0].Kind + " " + refs[0].Name
			s.owners[owner] = append(s.owners[owner], nameOf(e.Path))
		}
	}
	return nil
}

// mayExist returns false if the garbage collector finds that an owner is absent. It leaves unknown kinds alone.
func (s *search) mayExist(namespace string, ref metav1.OwnerReference) bool {
	resource, known := s.names.Stored(schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind).GroupKind())
	if !known {
		return true
	}
	return slices.ContainsFunc(s.Find(resource, namespace, ref.Name), func(e kubeobject.Entry) bool {
		m, err := s.Metadata(e)
		if err != nil {
			return errors.Is(err, kubeobject.ErrEncrypted) // an encrypted object may have this UID
		}
		return m.UID == ref.UID
	})
}

func (s *search) sentences() (all []string) {
	if len(s.damaged) > 0 {
		all = append(all, "these values do not decode, so the API server cannot list their resources until you remove them with etcdctl del: "+list(s.damaged))
	}
	all = slices.Concat(all,
		causes(s.owners, "the owner %s is missing, so the garbage collector will DELETE these objects and their dependents: %s"),
		causes(s.namespaces, "the namespace %s is missing; create it again for these objects: %s"),
		causes(s.crds, "the CRD %s is missing; until you install it again, these objects are not served: %s"))

	if len(all) == 0 {
		all = []string{"found no undecodable object, and no object with a missing namespace, CRD or owner"}
	}
	if s.unchecked > 0 {
		all = append(all, fmt.Sprintf("values and owners that were not checked, because they are encrypted or of unknown kinds: %d", s.unchecked))
	}
	return all
}

// causes returns a sentence for each missing object.
func causes(affected map[string][]string, format string) (all []string) {
	names := slices.Sorted(maps.Keys(affected))
	for i, name := range names {
		if i == maxCauses {
			return append(all, "the same applies to "+list(names[i:]))
		}
		all = append(all, fmt.Sprintf(format, name, list(affected[name])))
	}
	return all
}

func list(names []string) string {
	if len(names) > maxObjects {
		return fmt.Sprintf("%s and %d more", list(names[:maxObjects]), len(names)-maxObjects)
	}
	return strings.Join(names, ", ")
}
