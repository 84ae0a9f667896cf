//go:build integration

package cluster

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestNewCA replaces the CA and all certificates of real members, which keep running with the old CA.
func TestNewCA(t *testing.T) {
	t.Parallel()
	p := fleettest.NewPlane(t)
	p.Put(t, 3)
	certificates := etcdtest.NewTLS(t)
	for _, n := range p.Nodes {
		dir := n.Root + "/etc/kubernetes/pki/etcd/"
		for name, from := range map[string]string{"ca": "ca", "server": "server", "peer": "peer", "healthcheck-client": "client"} {
			for _, extension := range []string{".crt", ".key"} {
				if text, err := os.ReadFile(certificates.Dir + "/" + from + extension); err == nil { // the CA has no key file
					kit.Must(t, os.WriteFile(dir+name+extension, text, 0o600))
				}
			}
		}
	}
	const cause = "refuses the valid certificates on its disk"
	if v := p.Survey(t).Verdict; v.State != topology.StateUnknown || !strings.Contains(v.Message, cause) {
		t.Errorf("%s: %s", v.State, v.Message)
	}
	if _, err := saveFrom(t, p, ""); err == nil || !strings.Contains(err.Error(), cause) {
		t.Errorf("save: %v", err)
	}
}

// TestAllDataLost starts one real member after all have lost their data. It waits for the other members.
func TestAllDataLost(t *testing.T) {
	t.Parallel()
	need.Root(t) // for other users, missing data is reported as not visible
	p := fleettest.NewPlane(t)
	p.Put(t, 3)
	p.Cluster.Kill(t)
	for i := range p.Nodes {
		p.Destroy(t, i)
	}
	p.Cluster.Members[0].Start(t)
	for {
		c := p.Survey(t)
		if d := c.Nodes[0].Report.Data; !d.InUse || d.Revision == 0 {
			continue // it has not created its database yet
		}
		if v := c.Verdict; v.State != topology.StateDown || v.Salvage != nil || !slices.Equal(topologytest.Words(topologytest.List(c.Decision().Steps)), []string{"plan"}) {
			t.Errorf("%+v", v)
		}
		return
	}
}

// TestTwoNames reaches one machine under two names.
func TestTwoNames(t *testing.T) {
	t.Parallel()
	p := fleettest.NewPlane(t)
	alias := *p.Nodes[0]
	o, _ := saver(t, "")
	all := p.All().All
	if got := o.WithoutAliases(t.Context(), append(slices.Clone(all), &alias)); !slices.Equal(got, all) {
		t.Errorf("%d nodes are left: %v", len(got), got)
	}
}

// mute is a workstation whose API server never answers.
type mute struct{ fleet.Workstation }

func (mute) AskKubernetes(ctx context.Context) (*topology.Kubernetes, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// TestSurveyOfStoppedMembers checks that the reports of real members let a survey end without the API server.
func TestSurveyOfStoppedMembers(t *testing.T) {
	t.Parallel()
	need.Root(t) // for other users, missing data is reported as not visible
	p := fleettest.NewPlane(t)
	p.Put(t, 1)
	p.Cluster.Kill(t)
	p.Destroy(t, 2)
	f := fleettest.New(p.All().All...)
	f.Workstation = mute{f.Workstation}
	plane, err := f.Survey(t.Context(), fleet.SurveyRequest{})
	if err != nil || plane.Verdict.State != topology.StateDown || !strings.Contains(plane.KubernetesErr, "no quorum") {
		t.Errorf("%v: %+v", err, plane)
	}
}
