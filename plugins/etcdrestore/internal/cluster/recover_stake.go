package cluster

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// stakeOf says what is at stake until the user has taken the manual steps. It returns "" if the verdict says enough.
func stakeOf(plane *topology.ControlPlane) string {
	v := plane.Verdict
	d := plane.Decision()
	switch v.State {
	case topology.StateSplit:
		return "clients see different data, and only the writes to one cluster can be kept"
	case topology.StateLost:
		return "clients see an empty cluster, and a restore discards what they write to it"
	case topology.StateUnknown:
		return "not known; a restore now could discard data that is intact"
	case topology.StateDown:
		return downStake(v, d)
	case topology.StateDegraded:
		return degradedStake(v, d)
	}
	return ""
}

func downStake(v topology.Verdict, d decision.Decision) string {
	if v.Voters > 0 && v.Serving >= v.Quorum {
		return "the Kubernetes API is down; etcd works"
	}

	const outage = "etcd's clients, such as the Kubernetes API, are down"
	restores := d.NeedsSource || d.Has(decision.Is[decision.Plan], decision.Is[decision.LeaveOut], decision.Is[decision.Rebuild])
	switch {
	case !restores, v.Salvage != nil && v.Salvage.Provable:
		return outage
	case v.Salvage != nil && v.Salvage.Complete:
		return outage + "; a restore from " + v.Salvage.From + " loses no write"
	}
	return outage + "; a restore may lose writes"
}

func degradedStake(v topology.Verdict, d decision.Decision) string {
	spare := v.Serving - v.Quorum
	switch {
	case d.Divergent:
		return "clients get different data, depending on the member that they ask"
	case v.Serving == v.Voters || spare < 0:
		return ""
	case spare == 0:
		return "if one more member fails, etcd loses its quorum"
	}
	return fmt.Sprintf("if %d more members fail, etcd loses its quorum", spare+1)
}
