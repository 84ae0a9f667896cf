package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// atBarrier returns why etcd does not start at a barrier, and what to do. It returns "" if there is no barrier, or
// if the node has no data to return to.
func (r *Report) atBarrier() string {
	d := r.Data
	where := "etcd.yaml"
	settings := "etcd.local.dataDir for kubeadm, etcd_data_dir for kubespray"
	if by := r.Etcd.Runner(); !by.HasManifest() {
		where = by.Name()
		settings = "etcd_data_dir for kubespray"
	}

	text := fmt.Sprintf("%s points to %s, an earlier data directory. A barrier file there keeps etcd from serving old data.", where, d.Barrier)
	switch {
	case d.Barrier == "":
		return ""
	case d.MovedTo != "":
		return text + fmt.Sprintf(" The data is in %s. Correct the path, also in the tool that has written %s: %s.", d.MovedTo, where, settings)
	case slices.ContainsFunc(d.Others, func(o Found) bool { return !notation.IsAside(o.Path) }):
		return text + " It is not known which of the other directories has the current data. Find out, and correct the path."
	}
	return ""
}

// correctPath returns the step that corrects the directory in etcd's manifest or unit.
func (r *Report) correctPath() step {
	if r.Data.MovedTo != "" && (r.Etcd.Runner().HasManifest() || r.Data.Barrier == "") {
		return do(decision.FixPaths{})
	}
	return do(decision.Shell{Command: r.etcdProgram().show()})
}

// noBarrier returns a problem if etcd could start at a path that it had before a run.
func (r *Report) noBarrier() []problem {
	if len(r.Data.NoBarrier) == 0 {
		return nil
	}
	return []problem{{
		message: fmt.Sprintf("there is no barrier at %s, where etcd had its data before: if a tool sets that path again, etcd starts with old data or none",
			notation.List(r.Data.NoBarrier)),
		steps: []step{do(decision.FixPaths{})},
	}}
}

// staleFiles returns a problem if a backup job may copy old files from a path that etcd had before a run.
func (r *Report) staleFiles() []problem {
	if len(r.Data.StaleFiles) == 0 {
		return nil
	}
	return []problem{{
		message: fmt.Sprintf("a backup job that copies %s gets old data: files that it saves in etcd's pod are now in %s",
			notation.Some(r.Data.StaleFiles, 3), r.Data.Path),
		steps: []step{do(decision.FixPaths{})},
	}}
}
