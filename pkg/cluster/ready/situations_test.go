package ready

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func requireCommands(t *testing.T, r *Report) {
	t.Helper()
	for _, p := range r.Preparations {
		if p.Answer == No && len(p.Next) == 0 {
			t.Errorf("a no without a command: %+v", p)
		}
	}
}

// TestSituations compares the answers of status, check and ready for each situation of package topologytest.
func TestSituations(t *testing.T) {
	t.Parallel()
	for _, c := range topologytest.Cases() {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			in := c.Input(t)
			plane, err := topology.New(in, topology.Choice{})
			kit.Must(t, err)
			f, v := prepared(t, 3, nil), plane.Verdict
			f.Plane, f.PlanErr = plane, plane.Check()

			check := proof.Evaluate(checkFacts(in, plane), proof.Scope{})
			check.AddStatus(v.State, v.Message, "")
			if err, healthy := check.Err(), v.State == topology.StateHealthy; healthy && errors.Is(err, proof.ErrFailed) || !healthy && err == nil {
				t.Errorf("status is %s, but check: %+v", v.State, check.Results)
			}
			for _, p := range Judge(f).Preparations {
				if why := contradiction(p, v, check); why != "" {
					t.Errorf("%s: %+v\n%s: %s", why, p, v.State, v.Message)
				}
			}
		})
	}
}

// contradiction returns what is wrong with an answer of ready, or "".
func contradiction(p Preparation, v topology.Verdict, check *proof.Report) string {
	fails := func(name, evidence string) bool {
		return slices.ContainsFunc(check.Results, func(r proof.Result) bool {
			return r.Check == name && r.State == proof.Failed && strings.Contains(r.Evidence, evidence)
		})
	}
	changes := func(command string) bool {
		return !strings.HasSuffix(command, " status") && !strings.HasPrefix(command, "k plan ")
	}
	ofHealth := p.Name == apiServer || p.Name == members
	switch {
	case p.Answer == No && !slices.ContainsFunc(p.Next, changes):
		return "no command changes the answer"
	case p.Answer == No && v.State == topology.StateHealthy && (ofHealth || slices.Contains(p.Next, "k recover")):
		return "status finds nothing to repair"
	case p.Answer != Yes || !ofHealth:
	case slices.Contains([]string{topology.StateDown, topology.StateLost, topology.StateSplit}, v.State):
		return "the cluster does not serve its data"
	case p.Name == members && (fails("HashKV", "") || fails("Alarms", "CORRUPT")):
		return "the members differ"
	case p.Name == apiServer && (fails("APIServers", "cache") || fails("Alarms", "NOSPACE")):
		return "undo cannot work"
	}
	return ""
}

// checkFacts returns what check would gather from the nodes of a situation. Situations have no leases, so these are current.
func checkFacts(in topology.Input, plane *topology.ControlPlane) (all []proof.Facts) {
	api := proof.API{NoConfig: true, Controllers: []apiserver.Lease{{Name: "kube-scheduler", Renewed: in.Time}}}
	for _, n := range plane.Nodes {
		if n.Ready != nil || plane.Kubernetes == nil {
			api.Nodes = append(api.Nodes, apiserver.Node{Name: n.Name, Ready: n.Ready == nil || *n.Ready})
			api.Kubelets = append(api.Kubelets, apiserver.Lease{Name: n.Name, Renewed: in.Time})
		}
	}
	for _, n := range plane.Nodes {
		r := n.Report
		if r == nil {
			all = append(all, proof.Facts{Node: n.Name, Error: string(n.State)})
			continue
		}
		f := proof.Facts{Node: n.Name, Time: r.Time, API: api, Etcd: proof.Etcd{
			Error: r.Health.Error, MemberID: r.Data.MemberID, ClusterID: r.Data.ClusterID, Leader: r.Health.Leader, Alarms: r.Health.Alarms,
		}}
		f.API.Error, f.API.Stale = r.APIServer.ReadyError, r.APIServer.Stale
		for _, m := range r.Data.Members {
			f.Etcd.Members = append(f.Etcd.Members, proof.Member{ID: m.ID, Name: m.Name, Clients: m.PeerURLs, Learner: m.Learner})
		}
		f.Hashes = slices.DeleteFunc(slices.Clone(in.Hashes), func(h proof.Hash) bool { return h.Member != r.Data.MemberID })
		all = append(all, f)
	}
	return all
}
