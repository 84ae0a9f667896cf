package undo

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// release is a Helm release. Helm stores a record of each of its versions, in a Secret or a ConfigMap.
type release struct{ namespace, name string }

func (r release) String() string { return r.namespace + "/" + r.name }

// path returns a path that stands for the release, and for no object.
func (r release) path() kubeobject.Path {
	return kubeobject.Path{Namespace: r.namespace, Name: r.name, Foreign: true}
}

// releaseOf returns the release to which an object with these annotations belongs.
func releaseOf(annotations map[string]string) (release, bool) {
	r := release{annotations["meta.helm.sh/release-namespace"], annotations["meta.helm.sh/release-name"]}
	return r, r.namespace != "" && r.name != ""
}

// recordOf returns the release and the version of a record. Its name is sh.helm.release.v1.NAME.vVERSION.
func recordOf(path kubeobject.Path) (r release, version int, is bool) {
	name, is := strings.CutPrefix(path.Name, "sh.helm.release.v1.")
	at := strings.LastIndex(name, ".v")
	isRecord := path.Resource.String() == "secrets" || path.Resource.String() == "configmaps"
	if !is || at < 0 || !isRecord {
		return r, 0, false
	}
	version, err := strconv.Atoi(name[at+len(".v"):])
	return release{path.Namespace, name[:at]}, version, err == nil
}

// releaseAt returns the release of a record or of another object, or zero. o is nil if it cannot be read.
func releaseAt(path kubeobject.Path, o *unstructured.Unstructured) release {
	r, _, is := recordOf(path)
	if !is && o != nil {
		r, is = releaseOf(o.GetAnnotations())
	}
	if !is {
		return release{}
	}
	return r
}

func versionOf(record kubeobject.Path) int {
	_, version, _ := recordOf(record)
	return version
}

func isRecord(path kubeobject.Path) bool {
	_, _, is := recordOf(path)
	return is
}

func statusOf(record *unstructured.Unstructured) string { return record.GetLabels()["status"] }

// isUninstalled reports whether helm uninstall has changed a record.
func isUninstalled(record *unstructured.Unstructured) bool {
	return statusOf(record) == "uninstalling" || statusOf(record) == "uninstalled"
}

// errFound ends a search in the history.
var errFound = errors.New("found")

// beforeUninstall returns a record as it was before helm uninstall. That command marks the record before it deletes
// any object, and Helm cannot upgrade a release with such a record.
func (s Snapshot) beforeUninstall(ctx context.Context, i *Item, e kubeobject.Entry, record *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	if statusOf(record) == "uninstalling" {
		err := s.Index.History(ctx, func(older kubeobject.Entry, deleted bool) error {
			if deleted || older.Key != e.Key || older.Mod >= e.Mod || older.Create != e.Create {
				return nil
			}

			o, err := s.Index.Object(older)
			if err != nil {
				return ofDatabase(err)
			}
			if isUninstalled(o) {
				return nil
			}

			record = o
			i.mod = o.GetResourceVersion()
			i.anew = append(i.anew, "it is restored to its state before helm uninstall")
			return errFound
		})
		if err != nil && !errors.Is(err, errFound) {
			return nil, err
		}
	}
	return record, nil
}
