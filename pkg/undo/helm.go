package undo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/shellword"
)

// release is a Helm release. Helm stores a record of each of its versions, in a Secret or a ConfigMap.
type release struct{ namespace, name string }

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
	if !is || at < 0 || path.Resource.String() != "secrets" && path.Resource.String() != "configmaps" {
		return r, 0, false
	}
	version, err := strconv.Atoi(name[at+len(".v"):])
	return release{path.Namespace, name[:at]}, version, err == nil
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
			if err != nil || isUninstalled(o) {
				return ofDatabase(err)
			}
			record, i.mod = o, o.GetResourceVersion()
			i.anew = append(i.anew, "it is restored from before helm uninstall had marked it")
			return errFound
		})
		if err != nil && !errors.Is(err, errFound) {
			return nil, err
		}
	}
	if status := statusOf(record); status == "uninstalling" || strings.HasPrefix(status, "pending-") {
		r, version, _ := recordOf(e.Path)
		i.anew = append(i.anew, fmt.Sprintf("Helm cannot upgrade a release with the status %s; afterwards, run: helm rollback %s %d --namespace %s",
			status, shellword.Quote(r.name), version, shellword.Quote(r.namespace)))
	}
	return record, nil
}

// needRecords adds the records of the release to which an item belongs, if the release has been uninstalled.
func (g *gatherer) needRecords(ctx context.Context, i *Item) error {
	r, is := releaseOf(i.object.GetAnnotations())
	if !is || len(i.owners) > 0 || len(g.kin.records[r]) == 0 {
		return nil
	}
	installed, known := g.releases[r]
	if !known {
		var err error
		if installed, err = g.cluster.isInstalled(ctx, r, g.kin.records[r][0]); err != nil {
			return err
		}
		if g.releases == nil {
			g.releases = map[release]bool{}
		}
		g.releases[r] = installed
	}
	if installed {
		return nil
	}
	for _, path := range g.kin.records[r] {
		record, err := g.add(ctx, path, true)
		if err != nil {
			return err
		}
		i.records = append(i.records, record)
	}
	return nil
}

// isInstalled reports whether the cluster has a current record of a release, or whether that is unknown. Old records
// would then hide it.
func (c *Cluster) isInstalled(ctx context.Context, r release, record kubeobject.Path) (bool, error) {
	selector, err := labels.ValidatedSelectorFromSet(labels.Set{"owner": "helm", "name": r.name})
	if err != nil {
		return true, nil // Helm has not written this name
	}
	list, err := c.dynamic.Resource(corev1.SchemeGroupVersion.WithResource(record.Resource.Resource)).Namespace(r.namespace).
		List(ctx, metav1.ListOptions{LabelSelector: selector.String()})
	if err != nil {
		return true, ofConnection(err)
	}
	return slices.ContainsFunc(list.Items, func(o unstructured.Unstructured) bool { return statusOf(&o) != "superseded" && !isUninstalled(&o) }), nil
}
