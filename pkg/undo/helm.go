package undo

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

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
	isRecord := path.Resource.String() == "secrets" || path.Resource.String() == "configmaps"
	if !is || at < 0 || !isRecord {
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
		i.anew = append(i.anew, "Helm cannot upgrade a release with the status "+status+"; afterwards, run: "+r.rollback(version))
	}
	return record, nil
}

// needRecords adds the records of the release to which an item belongs, if the release has been uninstalled.
func (g *gatherer) needRecords(ctx context.Context, i *Item) error {
	r, is := releaseOf(i.object.GetAnnotations())
	if !is || len(i.owners) > 0 || len(g.kin.records[r]) == 0 {
		return nil
	}
	if version, err := g.installed(ctx, r); err != nil || version != notInstalled {
		return err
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

// The results of installed that are not versions.
const (
	notInstalled   = 0
	unknownVersion = -1
)

// installed returns the current version in the cluster of a release that the snapshot has records of.
func (g *gatherer) installed(ctx context.Context, r release) (current int, err error) {
	if version, known := g.versions[r]; known {
		return version, nil
	}
	resource := g.kin.records[r][0].Resource
	list, err := g.cluster.dynamic.Resource(resource.WithVersion("v1")).Namespace(r.namespace).
		List(ctx, metav1.ListOptions{LabelSelector: labels.Set{"owner": "helm", "name": r.name}.String()})
	if err != nil {
		g.versions[r] = unknownVersion
		return unknownVersion, ofConnection(err)
	}
	for _, o := range list.Items {
		_, version, _ := recordOf(kubeobject.Path{Resource: resource, Name: o.GetName()})
		if statusOf(&o) != "superseded" && !isUninstalled(&o) && o.GetDeletionTimestamp() == nil {
			current = max(current, version)
		}
	}
	g.versions[r] = current
	return current, nil
}

// checkReleases leaves out the records of releases that Helm has upgraded or installed since the snapshot. They would
// give a release two current versions.
func (g *gatherer) checkReleases(ctx context.Context) error {
	warned := map[release]bool{}
	for _, i := range only(g.Items, func(i *Item) bool { return i.puts() || i.Action == Conflict }) {
		r, _, is := recordOf(i.Path)
		if !is {
			r, is = releaseOf(i.object.GetAnnotations())
		}
		if !is || i.change != nil {
			continue
		}
		if err := g.readKin(ctx); err != nil {
			return err
		}
		was := 0
		for _, path := range g.kin.records[r] {
			_, version, _ := recordOf(path)
			was = max(was, version)
		}
		if was == 0 {
			continue
		}
		now, err := g.installed(ctx, r)
		if err != nil {
			return err
		}
		home := g.byPath[namespaceOf(r.namespace)]
		namespaceEnds := home != nil && home.Ending
		if now <= notInstalled || now == was || namespaceEnds {
			continue
		}
		if isRecord(i.Path) {
			i.skip("Helm has a newer record of its release")
		}
		if !warned[r] {
			warned[r] = true
			g.Warnings = append(g.Warnings, r.newer(was, now))
		}
	}
	return nil
}

// newer returns the warning for a release that has another version now.
func (r release) newer(was, now int) string {
	text := fmt.Sprintf("the Helm release %s had the version %d, and has %d now; undo leaves its records unchanged", r.name, was, now)
	if now > was {
		text += ". To take them back, too, run: " + r.rollback(was)
	}
	return text
}

func (r release) rollback(version int) string {
	return fmt.Sprintf("helm rollback %s %d --namespace %s", shellword.Quote(r.name), version, shellword.Quote(r.namespace))
}
