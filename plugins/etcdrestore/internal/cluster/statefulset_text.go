package cluster

import (
	"path"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/setrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// setWords adds what a restore does to a StatefulSet, and which guarantees are weaker than for a control plane.
func setWords(p *output.Page, r *setrestore.Restore) {
	set := r.StatefulSet
	p.Section("In the StatefulSet %s", set.Target)
	p.Fact("Replicas:", "scaled to 0, then to %d; the pod template and the PVCs are kept", set.Replicas)
	if r.Runs != "" {
		p.Fact("Old data:", "moves to %s on each PVC", path.Join(r.Runs, r.ID(), "old"))
	}
	if set.Dismantles {
		p.Fact("Commit point:", "before the pods stop, because their preStop hook may remove the members. From then on, only rollback --to-old-data brings the old data back")
	} else {
		p.Fact("Commit point:", "before the new etcd starts. If it does not start, rollback --to-old-data brings the old data back")
	}
	p.Fact("Clients:", "are not stopped, and can write before the members are checked")
	p.Fact("Risk:", "this machine performs the steps. If it fails, etcd may stay down until you run resume or rollback on any machine")
}

// setWarning returns why a rollback of a StatefulSet is harder than usual, or "".
func setWarning(r *setrestore.Restore) string {
	if !r.StatefulSet.Dismantles {
		return ""
	}
	return "the preStop hook may remove the members: once the pods stop, only rollback --to-old-data brings the old data back"
}

// setRejoinPlan is the output of a dry run of rejoin for a StatefulSet.
type setRejoinPlan struct{ *setrestore.Rejoin }

func (r setRejoinPlan) Words() string {
	var p output.Page
	p.Section("Pod %s rejoins cluster %s", r.Pod, r.ClusterID)
	p.Fact("Endpoints:", "%s", strings.Join(r.Endpoints, ", "))
	p.Fact("New data:", "%s, as a learner at first", r.DataDir)
	p.Fact("Old data:", "moves to %s", r.OldDataDir)
	p.Fact("Old member:", "is removed, and is not added back if the rejoin fails")
	p.Fact("Pod:", "is deleted and recreated on the same PVC")
	return p.String()
}

func (o inSet) commands(a advice, plane *topology.ControlPlane, steps []decision.Step) []string {
	seen := map[string]bool{} // one command starts or stops all pods
	return a.steps(plane, steps, func(plane *topology.ControlPlane, s decision.Step, saved string) string {
		c := o.command(a, plane, s, saved)
		if seen[c] {
			return ""
		}
		seen[c] = true
		return c
	})
}

// command returns the command for a step. The user cannot log in to the hosts of a StatefulSet.
func (o inSet) command(a advice, plane *topology.ControlPlane, s decision.Step, saved string) string {
	set := o.StatefulSet.Set()
	switch action := s.Do.(type) {
	case decision.Shell, decision.Login:
		return set.Inspect(s.On).For(o)
	case decision.Salvage:
		if !action.Stays {
			return set.Inspect(s.On).For(o)
		}
	case decision.Ask:
		if scale, ok := set.ScaleBack(len(action.Nodes)); ok {
			return scale.For(o)
		}
		return "# the StatefulSet has no PVCs for these members: " + hint.Help("statefulset").For(o)
	case decision.StopPods:
		if stop, ok := set.StopCommand(); ok {
			return stop.For(o)
		}
		return "# do not scale this StatefulSet to zero, which can delete data; save now:"
	case decision.LeaveOut:
		return "# only if a node or a disk is lost permanently, replace its PVC: " + hint.Help("statefulset").For(o)
	case decision.RemoveMember:
		return o.etcdctl(plane, "", "member remove "+action.ID)
	case decision.Etcdctl:
		return o.etcdctl(plane, s.On, action.Args)
	}
	return a.command(plane, s, saved)
}

// etcdctl returns the command that runs etcdctl in a pod, or "" if there is no such pod. If pod is "", it uses the first
// pod that serves.
func (o inSet) etcdctl(plane *topology.ControlPlane, pod, args string) string {
	for _, n := range plane.Nodes {
		isDefault := pod == "" && n.State == topology.Serving
		if n.Name == pod || isDefault {
			return o.StatefulSet.Set().Etcdctl(n.Report, args).For(o)
		}
	}
	return ""
}

func (o inSet) afterSave(_ *topology.ControlPlane, file string) string {
	return hint.Plugin("restore", file).For(o)
}
