package kubediff

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Field is a field that differs between two versions of an object.
type Field struct {
	Path string `json:"path"`           // spec.containers[web].image
	Was  string `json:"was,omitempty"`  // value in the other state, as JSON; "": the field is missing
	Will string `json:"will,omitempty"` // value after a restore of the snapshot, as JSON; "": the field is missing
}

// Fields returns the fields in which an object differs: will is its version after the restore, was the one
// before. It ignores the metadata that the API server sets with every change. The data of a Secret is masked
// unless secret is true (invariant I10).
func Fields(will, was *unstructured.Unstructured, secret bool) []Field {
	d := differ{hide: !secret && (kubeobject.IsSecret(will) || kubeobject.IsSecret(was))}
	group := will.GroupVersionKind().Group
	d.nulls = !scheme.Scheme.IsGroupRegistered(group) && group != "apiextensions.k8s.io" && group != "apiregistration.k8s.io"
	if d.hide {
		for name := range kubeobject.AnnotationsWithSecretData(will.Object, was.Object) {
			d.copies = append(d.copies, fieldPath("metadata.annotations", name))
		}
	}
	d.object("", will.Object, was.Object)
	return d.fields
}

type differ struct {
	hide   bool
	nulls  bool     // null differs from a missing field, as in custom resources
	copies []string // paths of the annotations that contain hidden data
	fields []Field
}

// serverFields returns the fields that the API server sets with every change.
func serverFields() []string {
	return []string{"metadata.resourceVersion", "metadata.managedFields", "metadata.generation", "metadata.selfLink"}
}

// value compares two values. It descends into maps and lists without comparing them first, so that each level of a deeply
// nested object is visited once.
func (d *differ) value(path string, will, was any) {
	if slices.Contains(serverFields(), path) {
		return
	}

	path = FieldPath(path)
	if x, ok := will.(map[string]any); ok {
		if y, ok := was.(map[string]any); ok {
			d.object(path, x, y)
			return
		}
	}
	if x, ok := will.([]any); ok {
		if y, ok := was.([]any); ok {
			d.list(path, x, y)
			return
		}
	}

	if !reflect.DeepEqual(will, was) {
		d.fields = append(d.fields, Field{Path: path, Was: d.text(path, was), Will: d.text(path, will)})
	}
}

func (d *differ) object(path string, will, was map[string]any) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(will)), maps.Keys(was))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		d.value(fieldPath(path, name), d.field(will, name), d.field(was, name))
	}
}

// field returns the value of a field, or nil if it is missing.
func (d *differ) field(m map[string]any, name string) any {
	if v, found := m[name]; !found || v != nil || !d.nulls || name == "creationTimestamp" {
		return v
	}
	return json.RawMessage("null")
}

// fieldPath returns the path of a field. A name that contains dots is put in brackets.
func fieldPath(path, name string) string {
	switch {
	case strings.ContainsAny(name, "./[]"):
		return path + "[" + name + "]"
	case path == "":
		return name
	}
	return path + "." + name
}

// list compares two lists. It compares elements with the same name if all elements have unique names.
// Otherwise, it compares elements at the same position if the lists have the same length.
func (d *differ) list(path string, will, was []any) {
	for _, key := range []string{"name", "type", "key", "uid", "ip"} {
		x, ok := byName(will, key)
		if !ok {
			continue
		}

		if y, ok := byName(was, key); ok {
			found := len(d.fields)
			names := slices.AppendSeq(slices.Collect(maps.Keys(x)), maps.Keys(y))
			slices.Sort(names)
			for _, name := range slices.Compact(names) {
				d.value(path+"["+name+"]", x[name], y[name])
			}

			if len(d.fields) == found && !sameOrder(will, was, key) {
				d.fields = append(d.fields, Field{Path: path, Was: "another order", Will: "this order"})
			}
			return
		}
	}

	if len(will) != len(was) {
		d.fields = append(d.fields, Field{Path: path, Was: d.text(path, was), Will: d.text(path, will)})
		return
	}
	for i := range will {
		d.value(fmt.Sprintf("%s[%d]", path, i), will[i], was[i])
	}
}

// sameOrder reports whether the elements of two lists have the same names at the same positions.
func sameOrder(a, b []any, key string) bool {
	return slices.EqualFunc(a, b, func(x, y any) bool {
		first, _ := x.(map[string]any)
		second, _ := y.(map[string]any)
		return first[key] == second[key]
	})
}

// byName returns the elements of a list by the value of a field. It returns false if an element does not
// have the field, or if two have the same value.
func byName(list []any, key string) (map[string]any, bool) {
	named := map[string]any{}
	for _, e := range list {
		m, _ := e.(map[string]any)
		name, ok := m[key].(string)
		if _, twice := named[name]; !ok || twice {
			return nil, false
		}
		named[name] = e
	}
	return named, true
}

// text returns a value as JSON, or "" if the field is missing.
func (d *differ) text(path string, v any) string {
	if v == nil {
		return ""
	}
	b, err := json.Marshal(v)
	if err != nil { // cannot happen: v was decoded from JSON
		return "?"
	}
	if d.hide && (isSecretPath(path) || slices.Contains(d.copies, path)) {
		return fmt.Sprintf("*** (%d bytes of JSON)", len(b))
	}
	return string(b)
}

// isSecretPath reports whether the field at path contains secret data, if the object is a Secret.
func isSecretPath(path string) bool {
	for _, secret := range []string{"data", "stringData"} {
		if path == secret || strings.HasPrefix(path, secret+".") || strings.HasPrefix(path, secret+"[") {
			return true
		}
	}
	return slices.Contains([]string{"", "metadata", "metadata.annotations"}, path)
}

// isNoisy reports whether the objects of a resource change all the time, even in an idle cluster.
func isNoisy(r schema.GroupResource) bool {
	return slices.Contains([]schema.GroupResource{
		{Resource: "events"},
		{Group: "events.k8s.io", Resource: "events"},
		{Group: "coordination.k8s.io", Resource: "leases"},
		{Resource: "masterleases"},
		{Resource: "peerserverleases"},
	}, r)
}

// IsNoise reports whether an object changes all the time. This includes the pods with which this program
// reaches the nodes (package transport/pod), because a snapshot contains the pod that saved it.
func IsNoise(p kubeobject.Path) bool {
	if p.Resource == (schema.GroupResource{Resource: "pods"}) && p.Namespace == metav1.NamespaceSystem {
		id, helper := strings.CutPrefix(p.Name, "etcd-restore-")
		return helper && len(id) == 10 && strings.Trim(id, "0123456789abcdef") == ""
	}
	return isNoisy(p.Resource)
}

// hasNoisyFields reports whether the resource has fields that change all the time.
func hasNoisyFields(r schema.GroupResource) bool { return len(noisyFields(r)) > 0 }

// noisyFields returns these fields, as the beginnings and ends of their paths.
func noisyFields(r schema.GroupResource) [][2]string {
	const (
		trigger = "metadata.annotations[endpoints.kubernetes.io/last-change-trigger-time]"
		leader  = "metadata.annotations[" + leaderAnnotation + "]"
	)

	switch r {
	case schema.GroupResource{Resource: "nodes"}:
		return [][2]string{{"status.conditions[", "].lastHeartbeatTime"}, {"status.images", ""}}
	case schema.GroupResource{Resource: "endpoints"}:
		return [][2]string{{trigger, ""}, {leader, ""}}
	case schema.GroupResource{Group: "discovery.k8s.io", Resource: "endpointslices"}:
		return [][2]string{{trigger, ""}}
	case schema.GroupResource{Resource: "configmaps"}:
		return [][2]string{{leader, ""}}
	}
	return nil
}

// onlyNoise reports whether all fields are such fields.
func onlyNoise(r schema.GroupResource, fields []Field) bool {
	return !slices.ContainsFunc(fields, func(f Field) bool { return !matches(noisyFields(r), f.Path) })
}

// matches reports whether a path is in a result of noisyFields.
func matches(noise [][2]string, path string) bool {
	return slices.ContainsFunc(noise, func(ends [2]string) bool { return strings.HasPrefix(path, ends[0]) && strings.HasSuffix(path, ends[1]) })
}

func services() schema.GroupResource { return schema.GroupResource{Resource: "services"} }

func claims() schema.GroupResource { return schema.GroupResource{Resource: "persistentvolumeclaims"} }

// otherVolume returns the names of the volumes of two versions of a claim, if it was created again with another volume.
// Otherwise it returns the zero Field.
func otherVolume(will, was *unstructured.Unstructured) Field {
	a, _, _ := unstructured.NestedString(will.Object, "spec", "volumeName")
	b, _, _ := unstructured.NestedString(was.Object, "spec", "volumeName")
	justBound := (a == "" || b == "") && will.GetUID() == was.GetUID()
	if a == b || will.GetKind() != "PersistentVolumeClaim" || justBound {
		return Field{}
	}
	quoted := func(name string) string {
		if name == "" {
			return ""
		}
		return strconv.Quote(name)
	}
	return Field{Path: "spec.volumeName", Was: quoted(b), Will: quoted(a)}
}

// isLoadBalancer reports whether o is a Service with an external load balancer.
func isLoadBalancer(o *unstructured.Unstructured) bool {
	kind, _, _ := unstructured.NestedString(o.Object, "spec", "type") // "" if it is not a string
	return kind == "LoadBalancer" && o.GetKind() == "Service"
}

// leaderAnnotation marks an object that older controllers use instead of a Lease.
const leaderAnnotation = "control-plane.alpha.kubernetes.io/leader"

// SameWrite reports whether an API server has served a stored object, if both have the same revision. The API server
// converts an object and adds newer defaults when it reads it. Only the managed fields distinguish that from another write.
func SameWrite(stored, served *unstructured.Unstructured) bool {
	managed := stored.GetManagedFields()
	sameManagers := len(managed) > 0 && equality.Semantic.DeepEqual(managed, served.GetManagedFields())
	if stored.GetAPIVersion() != served.GetAPIVersion() {
		return sameManagers
	}
	return !slices.ContainsFunc(Fields(stored, served, true), func(f Field) bool { return f.Will != "" || !sameManagers })
}
