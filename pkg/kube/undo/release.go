package undo

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// installation is the state of a release in the cluster.
type installation struct {
	known   bool
	newest  int               // the highest version; 0: there is no record
	status  string            // of that version
	records map[int]types.UID // by version
}

// isGone reports whether the release is known to have been uninstalled.
func (in installation) isGone() bool {
	return in.known && slices.Contains([]string{"", "superseded", "uninstalling", "uninstalled"}, in.status)
}

// installed returns the state in the cluster of a release that the snapshot has records of.
func (g *gatherer) installed(ctx context.Context, r release) (installation, error) {
	return once(g.cluster, r, func() (installation, error) {
		resource := g.kin.records[r][0].Resource
		client := g.cluster.dynamic.Resource(resource.WithVersion("v1")).Namespace(r.namespace)
		in := installation{known: true, records: map[int]types.UID{}}
		options := metav1.ListOptions{LabelSelector: labels.Set{"owner": "helm", "name": r.name}.String(), Limit: recordsPerPage}

		for o, err := range pages(ctx, client, options) {
			if err != nil {
				return installation{}, ofConnection(err)
			}

			_, version, is := recordOf(kubeobject.Path{Resource: resource, Name: o.GetName()})
			if !is || o.GetDeletionTimestamp() != nil {
				continue
			}
			in.records[version] = o.GetUID()
			if version > in.newest {
				in.newest = version
				in.status = statusOf(o)
			}
		}
		return in, nil
	})
}

// recordsPerPage is small, because each record contains a whole chart.
const recordsPerPage = 20

// needRecords adds the records of the release to which an item belongs, if the release has been uninstalled.
func (g *gatherer) needRecords(ctx context.Context, i *Item) error {
	r, is := releaseOf(i.object.GetAnnotations())
	if !is || len(i.owners) > 0 || len(g.kin.records[r]) == 0 {
		return nil
	}

	now, err := g.installed(ctx, r)
	if err != nil {
		return err
	}
	if !now.isGone() {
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

// checkReleases leaves out the records that would give a release two current versions, or make it pending. It returns
// warnings about the releases whose records do not match their objects afterwards.
func (g *gatherer) checkReleases(ctx context.Context) (warnings []string, err error) {
	members := map[release][]*Item{}
	wanted := map[release]bool{}
	var releases []release
	for _, i := range only(g.Items, func(i *Item) bool { return i.change == nil && (i.puts() || i.Action == Conflict) }) {
		if r := releaseAt(i.Path, i.object); r != (release{}) {
			if !wanted[r] {
				releases = append(releases, r)
			}
			members[r] = append(members[r], i)
			wanted[r] = true
		}
	}

	ops, err := g.from.operations(ctx, wanted)
	if err != nil {
		return nil, err
	}

	for _, r := range releases {
		if op, inside := ops.at(r, g.from.Index.Revision); inside {
			way := "use an older snapshot, or an archive (URL@MOMENT)"
			if op.begin > g.from.Index.Compacted {
				way = fmt.Sprint("give --revision ", op.begin-1)
			}
			warnings = append(warnings, fmt.Sprintf("this state is from the middle of a Helm operation on the release %s, "+
				"so its objects may not match each other; for the state before that, %s", r.name, way))
		}

		warning, err := g.checkRelease(ctx, r, only(members[r], func(i *Item) bool { return isRecord(i.Path) }))
		if err != nil {
			return nil, err
		}
		if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings, nil
}

// checkRelease does the work of checkReleases for one release. records are the items that would change its records.
func (g *gatherer) checkRelease(ctx context.Context, r release, records []*Item) (warning string, err error) {
	if err := g.readKin(ctx); err != nil {
		return "", err
	}
	if len(g.kin.records[r]) == 0 {
		return "", nil
	}

	e, _ := g.from.find(slices.MaxFunc(g.kin.records[r], func(a, b kubeobject.Path) int { return versionOf(a) - versionOf(b) }))
	last, err := g.from.item(ctx, e)
	if err != nil {
		return "", err
	}

	now, err := g.installed(ctx, r)
	if err != nil {
		return "", err
	}

	was := versionOf(last.Path)
	busy := last.object != nil && isBusy(statusOf(last.object))
	uid, kept := now.records[was]
	onlyUninstalled := now.isGone() && now.newest <= was // it has no newer version
	switch {
	case !now.known, g.isEnding(r.namespace), onlyUninstalled:
		if busy && len(records) > 0 {
			warning = "Helm cannot upgrade a release with the status " + statusOf(last.object) + "; afterwards, run: " + g.rollback(last.Path)
		}
		return warning, nil
	case now.newest == was && !busy:
		return "", nil
	case now.newest == was && isBusy(now.status):
		warning = "Helm cannot upgrade a release with the status " + now.status + "; unless Helm is still running, run: " + g.rollback(last.Path)
	case now.newest != was:
		warning = fmt.Sprintf("the Helm release %s had the version %d, and has %d (%s) now; undo leaves its records unchanged. ", r.name, was, now.newest, now.status)
		if kept && (uid == last.was || last.was == "") {
			warning += "To revert them, too, run: " + g.rollback(last.Path)
		} else {
			warning += "Helm no longer has the old record, so upgrade the release with the old chart and values"
		}
	}

	for _, i := range records {
		i.skip("Helm has a newer record of its release")
	}
	return warning, nil
}

// rollback returns the command that rolls a release back to a record.
func (p *Plan) rollback(record kubeobject.Path) (command string) {
	if record.Resource.String() == "configmaps" {
		command = "HELM_DRIVER=configmap "
	}
	r, version, _ := recordOf(record)
	return command + fmt.Sprintf("helm rollback %s %d --namespace %s", notation.ShellWord(r.name), version, notation.ShellWord(r.namespace)) + p.cluster.HelmFlags
}
