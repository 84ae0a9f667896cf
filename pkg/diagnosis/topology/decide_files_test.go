package topology_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestFileActions checks which repairs of files a decision has, if the node cp1 reports some facts.
func TestFileActions(t *testing.T) {
	t.Parallel()
	signs := symptom.Repairs{Signable: []string{"etcd-server", "apiserver"}}
	withNTP := symptom.Repairs{Signable: signs.Signable, ClockSynchronized: true}
	moved := symptom.Repairs{NewAddress: "10.1.0.1"}
	for _, tc := range []struct {
		size        int
		situation   string
		repairs     symptom.Repairs
		workstation string        // its host name
		ahead       time.Duration // of cp1's clock
		want        string
	}{
		{1, "cp1 expired, no API", signs, "laptop", 0, "renew certificates"},
		{1, "cp1 expired, no API", withNTP, "cp1", 0, "renew certificates"},
		{3, "cp1 expired", signs, "cp1", 0, "renew certificates"},
		{1, "cp1 expired, no API", signs, "cp1", 0, ""},
		{1, "cp1 expired, no API", withNTP, "laptop", time.Hour, ""},
		{1, "cp1 expired, no API", signs, "laptop", -time.Hour, ""},
		{1, "cp1 expired, no API", symptom.Repairs{}, "laptop", 0, ""},

		{1, "cp1 stopped, cp1 without a manifest, no API", symptom.Repairs{}, "", 0, "restore manifest etcd"},
		{1, "cp1 empty, cp1 without a manifest, no API", symptom.Repairs{}, "", 0, ""},
		{3, "cp1 damaged, cp1 without a manifest", symptom.Repairs{}, "", 0, ""},

		{1, "cp1 crashes, no API", symptom.Repairs{Edited: []string{"etcd"}}, "", 0, "revert manifest etcd"},
		{3, "cp1 empty", symptom.Repairs{Edited: []string{"etcd"}}, "", 0, ""},
		{3, "cp1 forced", symptom.Repairs{}, "", 0, "set flag etcd --force-new-cluster="},

		{1, "cp1 with a new address, no API", moved, "", 0, "change address 10.1.0.1"},
		{1, "cp1 with a mistyped address, no API", moved, "", 0, ""},
		{3, "cp1 with a new address", moved, "", 0, ""},
		{1, "cp1 renumbered", signs, "", 0, "create certificate etcd-server, publish address"},

		{1, "cp1 moved by hand", symptom.Repairs{}, "", 0, "publish data directory"},
		{3, "cp1 moved by hand", symptom.Repairs{}, "", 0, ""},
	} {
		input := topologytest.Situation(t, tc.size, tc.situation)
		input.Hostname = tc.workstation
		r := input.Answers[0].Report
		r.Repairs = tc.repairs
		r.Time = r.Time.Add(tc.ahead)
		if !r.Health.Serves && r.Etcd.Error != "" {
			r.Manifests.Components[0].File = ""
		}

		var got []string
		all := verdictOf(newPlane(t, input, topology.Choice{})).Steps
		for _, a := range all {
			if changesFiles(a.Do) {
				got = append(got, strings.TrimSpace(a.Do.Traits().Name+" "+textOf(a)))
			}
			if a.Do == (decision.Restart{Component: "etcd"}) {
				t.Errorf("%s: etcd is restarted", tc.situation)
			}
		}
		if strings.Join(got, ", ") != tc.want {
			t.Errorf("%+v: the actions are %v", tc, all)
		}
	}
}

// After a renewal, only the kubelet and the programs with a new certificate restart.
func TestRestartsAfterRenewal(t *testing.T) {
	t.Parallel()
	for due, want := range map[string]string{
		"kubelet-client admin.conf":         "",
		"scheduler.conf":                    "kube-scheduler",
		"apiserver controller-manager.conf": "kube-apiserver kube-controller-manager",
	} {
		input := topologytest.Situation(t, 1, "all well")
		r := input.Answers[0].Report
		names := strings.Fields(due)
		r.Repairs = symptom.Repairs{Signable: names, Due: names, ClockSynchronized: true}
		r.Certificates = []topology.Certificate{{Name: names[0], State: "bad", Error: "expired", Expires: new(r.Time.Add(-time.Hour))}}

		plane := newPlane(t, input, topology.Choice{})
		var got []string
		for _, a := range plane.Decision().Steps {
			if restart, is := a.Do.(decision.Restart); is {
				got = append(got, restart.Component)
			}
		}
		if strings.Join(got, " ") != want || !strings.HasPrefix(plane.Verdict.Message, "On cp1, 1 certificate has expired") {
			t.Errorf("%s: %s: %v", due, plane.Verdict.Message, plane.Decision().Steps)
		}
	}
}

// A syntax error in the manifest of the API server is repaired while etcd serves.
func TestMalformedManifestIsRewritten(t *testing.T) {
	t.Parallel()
	input := topologytest.Situation(t, 1, "no API")
	r := input.Answers[0].Report
	r.APIServer.Ready = new(false)
	r.Manifests.Stray = []topology.Stray{{File: "kube-apiserver.yaml", Problem: "malformed", Detail: "not YAML"}}
	r.Manifests.Components = slices.DeleteFunc(r.Manifests.Components, func(c topology.Component) bool { return c.Name == "kube-apiserver" })
	r.Manifests.Components = append(r.Manifests.Components, topology.Component{Name: "kube-apiserver", Error: "not YAML"})

	all := newPlane(t, input, topology.Choice{}).Decision().Steps
	if len(all) == 0 || words(all)[0] != "restore manifest cp1 kube-apiserver" {
		t.Errorf("the actions are %v", all)
	}
}

func changesFiles(a decision.Action) bool {
	switch a.(type) {
	case decision.RenewCertificates, decision.CreateCertificate, decision.RestoreManifest, decision.RevertManifest, decision.MoveStray,
		decision.SetFlag, decision.SetDataDir, decision.ChangeAddress, decision.PublishDataDir, decision.PublishAddress:
		return true
	}
	return false
}
