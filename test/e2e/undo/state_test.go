//go:build e2e

package undo

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// state contains all objects of a cluster, by RESOURCE/NAMESPACE/NAME.
type state map[string]*unstructured.Unstructured

func key(resource, namespace, name string) string {
	return strings.ReplaceAll(resource+"/"+namespace+"/"+name, "//", "/")
}

func (w *world) read(t *testing.T) (state, error) {
	lists, err := w.Discovery.ServerPreferredResources()
	if err != nil {
		return nil, err
	}
	s := state{}
	for _, list := range lists {
		version, _ := schema.ParseGroupVersion(list.GroupVersion)
		for _, r := range list.APIResources {
			if !slices.Contains(r.Verbs, "create") || !slices.Contains(r.Verbs, "list") || r.Name == "events" || r.Name == "leases" {
				continue
			}
			objects, err := w.Dynamic.Resource(version.WithResource(r.Name)).List(t.Context(), metav1.ListOptions{})
			if err != nil {
				return nil, err
			}
			for _, o := range objects.Items {
				s[key(version.WithResource(r.Name).GroupResource().String(), o.GetNamespace(), o.GetName())] = &o
			}
		}
	}
	return s, nil
}

// settled returns the state after the controllers have done their work.
func (w *world) settled(t *testing.T) (now state) {
	t.Helper()
	kubetest.Await(t, func() (err error) {
		last := now
		if now, err = w.read(t); err != nil {
			return err
		}
		if !maps.EqualFunc(now, last, func(a, b *unstructured.Unstructured) bool { return a.GetResourceVersion() == b.GetResourceVersion() }) {
			return fmt.Errorf("the cluster still changes: %q", differences(last, now))
		}
		return now.unfinished()
	})
	return now
}

// unfinished returns an error if a controller has yet to act.
func (s state) unfinished() error {
	uids := map[types.UID]bool{}
	for _, o := range s {
		uids[o.GetUID()] = true
	}
	for name, o := range s {
		observed, _, _ := unstructured.NestedInt64(o.Object, "status", "observedGeneration")
		claim := key("persistentvolumeclaims", field(o, "spec", "claimRef", "namespace"), field(o, "spec", "claimRef", "name"))
		switch kind, phase := o.GetKind(), field(o, "status", "phase"); {
		case o.GetDeletionTimestamp() != nil,
			slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return !uids[r.UID] }),
			slices.Contains([]string{"Deployment", "ReplicaSet", "StatefulSet"}, kind) && observed != o.GetGeneration(),
			kind == "PersistentVolumeClaim" && phase == "Pending",
			kind == "PersistentVolume" && (phase == "Pending" || phase == "Bound" && s[claim] == nil),
			kind == "PersistentVolumeClaim" && phase == "Lost",
			kind == "ResourceQuota" && field(o, "status", "used", "secrets") == "",
			kind == "Notice" && s[key("secrets", o.GetNamespace(), "notice-"+o.GetName())] == nil:
			return fmt.Errorf("%s: %v", name, o.Object)
		}
	}
	return nil
}

// isSkipped reports whether docs/undo.md leaves an object to the cluster. Nodes change because they have no kubelets.
func isSkipped(o *unstructured.Unstructured) bool {
	return slices.Contains([]string{"Node", "Pod", "Endpoints", "EndpointSlice", "IPAddress"}, o.GetKind()) || o.GetName() == "kube-root-ca.crt"
}

// fields returns the values in an object that must come back, by their paths.
func fields(o *unstructured.Unstructured) map[string]any {
	all := map[string]any{}
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for name, v := range value {
				walk(path+"/"+name, v)
			}
		case []any:
			for n, v := range value {
				walk(fmt.Sprint(path, "/", n), v)
			}
		default:
			all[path] = value
		}
	}
	walk("", o.Object)
	maps.DeleteFunc(all, func(path string, _ any) bool {
		return strings.HasSuffix(path, "/uid") || strings.HasSuffix(path, "/resourceVersion") || slices.ContainsFunc([]string{
			"/status/", "/metadata/creationTimestamp", "/metadata/generation", "/metadata/managedFields/",
			"/metadata/annotations/pv.kubernetes.io/", "/metadata/annotations/deployment.kubernetes.io/",
		}, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
	})
	return all
}

// difference is an object that is missing or new, or one of its fields.
type difference struct{ object, path, text string }

func differences(before, after state) (all []difference) {
	for _, name := range slices.Sorted(maps.Keys(after)) {
		// undo deletes nothing, so the history of a reverted workload stays.
		if o := after[name]; before[name] == nil && !isSkipped(o) && o.GetKind() != "ReplicaSet" && o.GetKind() != "ControllerRevision" {
			all = append(all, difference{name, "", "is new"})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		switch {
		case isSkipped(before[name]):
			continue
		case after[name] == nil:
			all = append(all, difference{name, "", "is missing"})
			continue
		}
		was, is := fields(before[name]), fields(after[name])
		paths := slices.Sorted(maps.Keys(was))
		for _, path := range slices.Sorted(maps.Keys(is)) {
			if _, known := was[path]; !known {
				paths = append(paths, path)
			}
		}
		for _, path := range paths {
			if !reflect.DeepEqual(was[path], is[path]) {
				all = append(all, difference{name, path, fmt.Sprintf("was %v, is %v", was[path], is[path])})
			}
		}
	}
	return all
}

// names reports whether a report tells the user about a difference.
func (r report) names(d difference) bool {
	if slices.Contains(r.Omitted, d.object) {
		return true
	}
	for _, e := range r.Objects {
		text := fmt.Sprint(e.Reason, e.Notes, e.Altered)
		if volume, is := strings.CutPrefix(d.object, "persistentvolumes/"); is && e.Action == "fail" && strings.Contains(text, volume) {
			return true
		}
		if key(e.Resource, e.Namespace, e.Name) == d.object {
			return e.Action == "fail" || e.Action == "conflict" || d.path != "" && strings.Contains(text, d.path[strings.LastIndex(d.path, "/")+1:])
		}
	}
	return false
}
