package topology

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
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
func (c *ControlPlane) emptied() []*Node {
	return c.where(func(n *Node) bool { return n.State == Emptied && !n.Excluded })
}

// lost applies if etcd serves, and the cluster's data was deleted from it. A member that joins
// would not bring the data back: it has to come from another source.
func (c *ControlPlane) lost() *decision.Decision {
	emptied := c.emptied()
	if len(emptied) == 0 || c.quorate() {
		return nil
	}

	var a advice
	first := emptied[0].Report
	if d := first.Data; !first.Etcd.Runner().ByKubelet() && !d.InUse && d.ConsistentIndex > 0 { // a kubelet would have restarted etcd
		for _, n := range emptied {
			a.On(decision.Restart{Component: nodesetup.EtcdComponent}, n.Name)
		}
		a.Sayf("etcd on %s serves an empty cluster instead of its data in %s, which has revision %d. Restart it.", list(emptied), d.Path, max(d.Revision, d.HighestRevision))
		return a.In(StateLost)
	}

	var history []step
	if first.anew() {
		a.Sayf("%setcd on %s found no data, and started an empty cluster at %s.", c.goneClause(), list(emptied), c.clock(*first.Health.Began))
	} else {
		history = []step{{On: emptied[0].Name, Do: decision.Save{Suffix: "emptied"}}}
		a.Say("The data of this cluster was deleted from etcd while etcd was running.",
			"etcd's history still has the keys that were deleted in the last minutes: save a snapshot now, so that undo can restore them.")
	}

	a.Append(c.wayBack(StateLost, history...))

	if len(c.Nodes) > 1 {
		a.Say("Do not use rejoin until the data is back: it would copy the empty database to other members.")
	} else if first.anew() {
		a.Say("If there are other members, add their hosts with --ssh: they may still have the data.")
	}
	return a.In(StateLost)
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
	clause   string
	save     []step // make the snapshot
	snapshot string // see decision.Plan
}

// otherSources returns the archive and older directories, the best source first.
func (c *ControlPlane) otherSources() (all []source) {
	if url := c.archive(); url != "" {
		all = append(all, source{clause: "the archive has the data: " + url, snapshot: url})
	}

	best := bestSpare(slices.Concat(c.snapshots(), c.sourceDirectories(c.namesBackup())))
	if best.node == nil {
		return all
	}
	salvage, snapshot := best.node.salvageOlder(best.dir.Path)
	return append(all, source{
		clause:   fmt.Sprintf("%s has other etcd data in %s, at revision %d", best.node.Name, best.dir.Path, best.dir.Revision),
		save:     []step{salvage},
		snapshot: snapshot,
	})
}

// bestSource returns the best data that is not on any member.
func (c *ControlPlane) bestSource() source {
	if sources := c.otherSources(); len(sources) > 0 {
		return sources[0]
	}
	return source{snapshot: c.BestSnapshot()}
}

// otherDataClauses returns a clause for each source that is not on any member.
func (c *ControlPlane) otherDataClauses() []string {
	var a advice
	sources := c.otherSources()
	for _, s := range sources {
		a.Say(s.clause)
	}
	a.Say(clause(c.SearchResult()))
	if len(sources) == 0 && c.BestSnapshot() == "" {
		a.Say("restore your newest snapshot")
	}

	if withLog := reportingIn(c.votersIn(Damaged), (*Report).onlyDatabaseDamaged); len(withLog) > 0 {
		a.Sayf("the WAL of %s has later writes, which save --node %[1]s --base adds to a snapshot", withLog[0].Name)
	}
	return a.Reasons
}
