package topology

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/effect"
	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/nodepath"
	"github.com/etcd-restore/etcd-restore/internal/base/runner"
)

// emptied reports whether the node's etcd serves, and the cluster's data was deleted from it. During
// kubeadm init the data does not exist yet.
func (r *Report) emptied() bool {
	return r != nil && r.Health.Serves && r.Health.Emptied && !r.initializing()
}

// initTime is longer than the time from etcd's manifest to the cluster's configuration in kubeadm init,
// which waits up to four minutes for the API server. After it, kubeadm init is not assumed to be running.
const initTime = 6 * time.Minute

// initializing reports whether kubeadm init is running. After kubeadm has stored its configuration in
// the cluster, it changes kubelet.conf so that the file refers to the certificate that the kubelet
// renews.
func (r *Report) initializing() bool {
	written := cmp.Or(r.component("etcd").Changed, r.Health.Began) // the manifests may not be readable
	if !r.Role.HasEtcd() {
		written = r.component("kube-apiserver").Changed
	}
	return written != nil && r.Time.Sub(*written) < initTime &&
		slices.ContainsFunc(r.Certificates, func(c Certificate) bool { return c.ofKubelet() && path.Base(c.File) == "kubelet.conf" })
}

// anew reports whether an etcd without data has started an empty cluster, as the first member of every
// kubeadm cluster does. The empty cluster may have the ID of the old one.
func (r *Report) anew() bool { return r.emptied() && r.Health.Began != nil }

// emptied returns the nodes whose etcd has lost the cluster's data.
func (c *ControlPlane) emptied() (nodes []*Node) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.State == Emptied && !n.Excluded {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// lost is the verdict if etcd serves, and the cluster's data was deleted from it. A member that joins
// would not bring the data back: it has to come from another source.
func (c *ControlPlane) lost() bool {
	emptied := c.emptied()
	if len(emptied) == 0 || c.quorate() {
		return false
	}
	v := &c.Verdict
	first := emptied[0].Report
	v.State = StateLost
	if d := first.Data; !first.Etcd.Runner().ByKubelet() && !d.InUse && d.ConsistentIndex > 0 { // a kubelet would have restarted etcd
		v.Message = fmt.Sprintf("etcd on %s serves an empty cluster instead of its data in %s, which has revision %d. Restart it.", english.List(names(emptied)), d.Path, max(d.Revision, d.HighestRevision))
		for _, n := range emptied {
			c.step(DoOn, n.Name, cmp.Or(n.Report.Etcd.Runner().Command(runner.Restart), restartKubelet))
		}
		return true
	}
	if first.anew() {
		v.Message = fmt.Sprintf("%setcd on %s found no data, and started an empty cluster at %s.", c.goneClause(), english.List(names(emptied)), c.clock(*first.Health.Began))
	} else {
		v.Message = "The data of this cluster was deleted from etcd while etcd was running. etcd's history still has the keys that were deleted in the last minutes: save a snapshot now, so that undo can restore them."
		c.step(DoSave, emptied[0].Name, "emptied")
	}
	v.Message += " " + c.wayBack() + "."
	if len(c.Nodes) > 1 {
		v.Message += " Do not use rejoin until the data is back: it would copy the empty database to other members."
	} else if first.anew() {
		v.Message += " If there are other members, add their hosts with --ssh: they may still have the data."
	}
	return true
}

// goneClause returns the claim that the data is gone, or "" if a node has any data.
func (c *ControlPlane) goneClause() string {
	kept := slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.HasWrites() })
	if kept || len(c.reporting((*Report).hasOtherData)) > 0 {
		return ""
	}
	return dataIsGone
}

const dataIsGone = "The data of this cluster is gone: "

// hasOtherData reports whether the search has found any data besides that of the node's etcd.
func (r *Report) hasOtherData() bool {
	return len(r.Data.Others)+len(r.Data.Ignored)+len(r.BackupData) > 0
}

// source is data of the cluster that no member has.
type source struct {
	text  string
	steps []Step // that restore it
}

// otherSources returns the archive and older directories, the best source first.
func (c *ControlPlane) otherSources() (all []source) {
	if url := c.archive(); url != "" {
		all = append(all, source{"the archive has the data: " + url, []Step{{Do: DoPlan, Arg: url}}})
	}
	best := bestSpare(slices.Concat(c.snapshots(), c.sourceDirectories(c.namesBackup())))
	n := best.node
	old := best.dir
	if n == nil {
		return all
	}
	text := fmt.Sprintf("%s has older etcd data in %s, at revision %d", n.Name, old.Path, old.Revision)
	if slices.Contains(n.Report.BackupData, old) { // no etcd uses its parent directory, so the snapshot can be written there
		saved := nodepath.Path{Node: n.Name, File: old.Path + ".db"}
		return append(all, source{text, []Step{{DoSalvage, n.Name, old.Path}, {Do: DoPlan, Arg: saved.String()}}})
	}
	dir := path.Base(old.Path)
	file := dir + ".db"
	return append(all, source{text, []Step{
		{DoFetch, n.Name, old.Path},
		{Do: DoElsewhere, Arg: "etcdctl-snapshot-x salvage " + hint.Path(dir) + " --tail include -o " + hint.Path(file)},
		{Do: DoPlan, Arg: file},
	}})
}

// remains adds the steps that restore the best data which is not on any member. It returns a description of all sources.
func (c *ControlPlane) remains() (texts []string) {
	sources := c.otherSources()
	best := c.BestSnapshot()
	for _, s := range sources {
		texts = append(texts, s.text)
	}
	texts = append(texts, clause(c.SearchResult()))
	if len(sources) > 0 {
		for _, s := range sources[0].steps {
			c.act(effect.Restores, s)
		}
	} else {
		c.step(DoPlan, "", best)
		if best == "" {
			texts = append(texts, "restore your newest snapshot")
		}
	}
	for _, n := range c.votersIn(Damaged) {
		if n.Report.onlyDatabaseDamaged() {
			return append(texts, fmt.Sprintf("the WAL of %s has later writes, which save --node %[1]s --base adds to a snapshot", n.Name))
		}
	}
	return texts
}

// archive returns the URL of the cluster's archive, with the point in time before the data was lost if
// that is known.
func (c *ControlPlane) archive() (url string) {
	for _, n := range c.withClients() {
		if n.Report != nil && n.Report.Archiver != nil && n.Report.Archiver.URL != "" {
			url = n.Report.Archiver.URL
		} else if n.Report != nil && url == "" {
			url = n.Report.Archive
		}
	}
	if emptied := c.emptied(); url != "" && len(emptied) > 0 && emptied[0].Report.anew() {
		url += "@" + emptied[0].Report.Health.Began.UTC().Format(time.RFC3339)
	}
	return url
}
