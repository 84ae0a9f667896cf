package topology_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

const server = "kube-apiserver"

func clientURL(i int) string { return fmt.Sprintf("https://10.0.0.%d:2379", i+1) }

// silent returns members that serve, and a kubeconfig whose endpoint does not answer.
func silent(names ...string) topology.Input {
	input := topologytest.Input(names...)
	input.Kubernetes, input.KubernetesErr = nil, context.DeadlineExceeded
	for i, a := range input.Answers {
		a.Report.Etcd.ListenClientURLs = []string{"https://127.0.0.1:2379", clientURL(i)}
	}
	return input
}

// exits lets the API server end five minutes ago, with a line in its log.
func exits(code int32, logged string, facts symptom.ProgramFailure) func(*topology.Report) {
	return func(r *topology.Report) {
		ended := r.Time.Add(-5 * time.Minute)
		r.Manifests.Components[1].Container = &topology.Container{State: "exited", Restarts: 6, ExitCode: code, Finished: &ended, LastWords: logged}
		r.Manifests.Components[2].Container = &topology.Container{State: "exited", Restarts: 2, ExitCode: 1, LastWords: "leaderelection lost"}
		facts.Name = server
		if logged != "" {
			facts.Errors = []string{logged}
		}
		r.Failure = &symptom.Failure{Programs: []symptom.ProgramFailure{facts}}
	}
}

func failsAt(url, resource string) symptom.Link {
	return symptom.Link{URL: url, Resource: resource, Error: "an error that no pattern knows"}
}

func setFlag(name, value string) decision.Action {
	return decision.SetFlag{Component: server, Name: name, Value: value}
}

// TestFirstBrokenLink checks that the verdict begins with the cause, and has no finding for its consequences.
func TestFirstBrokenLink(t *testing.T) {
	t.Parallel()
	const own, events = "https://127.0.0.1:2379", "https://10.0.0.1:2381"
	noEtcd := exits(255, "error creating storage factory: context deadline exceeded", symptom.ProgramFailure{})

	links := func(all ...symptom.Link) func(*topology.Report) {
		return func(r *topology.Report) { r.APIServer.Links = all }
	}
	tried := func(link symptom.Link) func(*topology.Report) {
		return func(r *topology.Report) { r.APIServer.Tried = []symptom.Link{link} }
	}
	withEvents := func(state string, hasData bool) func(*topology.Report) {
		return func(r *topology.Report) {
			unit := topology.Component{Name: nodesetup.EventsComponent, Unit: "etcd-events.service", Container: &topology.Container{State: state}}
			r.Events = &topology.Events{Component: unit, ClientURLs: []string{events}, ListenClientURLs: []string{events}, HasData: hasData}
		}
	}
	type changes = []func(*topology.Report)

	for name, tc := range map[string]struct {
		changes changes
		cause   string
		first   decision.Action // only its type counts if it is for a person
	}{
		"an old address": {
			changes{noEtcd, links(failsAt("https://10.0.0.9:2379", "")), tried(symptom.Link{URL: own, ClusterID: "c1", OwnData: true})},
			"cannot use etcd at https://10.0.0.9:2379 in its --etcd-servers: an error that no pattern knows", setFlag("etcd-servers", own),
		},
		"the etcd has other data": {
			changes{noEtcd, links(failsAt("https://10.0.0.9:2379", "")), tried(symptom.Link{URL: own, ClusterID: "c1"})},
			"etcd listens at " + own,
			decision.Manual{},
		},
		"the etcd rejects the certificate": {
			changes{noEtcd, links(failsAt("https://10.0.0.9:2379", "")), tried(symptom.Link{URL: own, Error: "bad certificate", TLS: true})},
			"--etcd-servers",
			decision.Manual{},
		},
		"a firewall": {changes{noEtcd, links(failsAt(own, ""))}, "that etcd is running", decision.Task{}},
		"another port for events": {
			changes{noEtcd, withEvents("running", true), links(symptom.Link{URL: own}, failsAt("https://10.0.0.1:2383", "/events")), tried(symptom.Link{URL: events, ClusterID: "e1"})},
			"the etcd for events", setFlag("etcd-servers-overrides", "/events#"+events),
		},
		"a stopped etcd for events": {
			changes{noEtcd, withEvents("exited", true), links(symptom.Link{URL: own}, failsAt(events, "/events"))},
			"etcd-events is not running",
			decision.StartUnit{Unit: "etcd-events.service"},
		},
		"events without data": {
			changes{noEtcd, withEvents("exited", false), links(symptom.Link{URL: own}, failsAt(events, "/events"))},
			"the etcd for events has no data",
			decision.ReplaceEvents{},
		},
		"events with lost writes": {
			changes{noEtcd, withEvents("exited", true), links(symptom.Link{URL: own}, failsAt(events, "/events")), func(r *topology.Report) {
				r.Events.Container.LastWords = "panic: tocommit(9) is out of range"
			}},
			"cannot continue with its data",
			decision.ReplaceEvents{},
		},
		"events without a log": {
			changes{noEtcd, withEvents("exited", true), links(symptom.Link{URL: own}, failsAt(events, "/events")), func(r *topology.Report) {
				r.Events.Container.Restarts, r.Events.Container.ExitCode = 3, 2
			}},
			"etcd-events is crash-looping: exit code 2",
			decision.ReplaceEvents{},
		},
		"events without a vote": {
			changes{noEtcd, withEvents("running", true), links(symptom.Link{URL: own}, failsAt(events, "/events")), func(r *topology.Report) {
				r.Events.Link = symptom.Link{ClusterID: "e1", Learner: true, Error: "it has no leader"}
			}},
			"has no vote",
			decision.ReplaceEvents{},
		},
		"events that hang": {
			changes{noEtcd, withEvents("running", true), links(symptom.Link{URL: own}, failsAt(events, "/events")), func(r *topology.Report) {
				r.Events.Link = failsAt(events, "")
			}},
			"the etcd for events is running, but does not serve",
			decision.Manual{},
		},
		"another cluster": {
			changes{links(symptom.Link{URL: "https://10.0.0.9:2379", ClusterID: "c9"})},
			"it belongs to cluster c9",
			decision.Manual{},
		},
		"another machine at the old address": {
			changes{noEtcd, links(symptom.Link{URL: "https://10.0.0.9:2379", Error: "unknown authority", TLS: true}), tried(symptom.Link{URL: own, ClusterID: "c1", OwnData: true})},
			"unknown authority", setFlag("etcd-servers", own),
		},
		"etcd is back":   {changes{noEtcd, links(symptom.Link{URL: own})}, "has not recovered yet", decision.RestartKubelet{}},
		"a typo":         {changes{exits(1, "Error: unknown flag: --audit", symptom.ProgramFailure{})}, "has no flag --audit", decision.Manual{}},
		"no volume":      {changes{exits(1, "open /etc/a: no such file", symptom.ProgramFailure{NotMounted: []string{"/etc/a"}})}, "/etc/a, which is in no volume", decision.Manual{}},
		"a wrong probe":  {changes{exits(137, "", symptom.ProgramFailure{WrongProbe: "its probe asks port 1"})}, "because its probe asks port 1", decision.Manual{}},
		"a damaged file": {changes{exits(139, "", symptom.ProgramFailure{})}, "SIGSEGV", decision.PullImage{Component: server}},
		"no kubelet":     {changes{noEtcd, topologytest.NoKubelet}, "the kubelet is not running", decision.StartKubelet{}},
		"swap": {
			changes{noEtcd, topologytest.NoKubelet, func(r *topology.Report) { r.Failure.KubeletErrors = []string{"running with swap on is not supported"} }},
			"swap is on",
			decision.DisableSwap{},
		},
		"no load balancer": {
			changes{func(r *topology.Report) {
				r.APIServer.Ready = new(true)
				r.APIServer.Endpoint = &symptom.Endpoint{URL: "https://10.0.0.100:8443", Error: "refused", Balancers: []string{"haproxy.service"}}
			}},
			"haproxy.service is not running",
			decision.StartUnit{Unit: "haproxy.service"},
		},
	} {
		input := silent("cp1")
		for _, change := range tc.changes {
			change(input.Answers[0].Report)
		}

		c := newPlane(t, input, topology.Choice{})
		d := c.Decision()
		first := d.Steps[0]
		isExpected := first.Same(decision.Step{On: "cp1", Do: tc.first}) || first.IsManual() && first.Do.Traits() == tc.first.Traits()
		if !strings.Contains(d.Reasons[0], tc.cause) || !isExpected || len(c.Findings) != 1 || len(c.Unquoted()) != 0 || d.State == topology.StateHealthy {
			t.Errorf("%s: %+v\n%+v", name, d, c.Findings)
		}
	}
}

// One of three hosts was replaced, or only removed.
func TestOneWrongURL(t *testing.T) {
	t.Parallel()
	const old = "https://10.0.0.9:2379"
	working := []symptom.Link{{URL: clientURL(0), ClusterID: "c1", MemberID: "a1"}, {URL: clientURL(1), ClusterID: "c1", MemberID: "a2"}}
	plane := func(input topology.Input, tried ...symptom.Link) *topology.ControlPlane {
		input.Answers[0].Report.APIServer = topology.APIServer{Ready: new(true), Links: append(slices.Clone(working), failsAt(old, "")), Tried: tried}
		return newPlane(t, input, topology.Choice{})
	}

	removed := plane(silent("cp1", "cp2"))
	if removed.Verdict.State != topology.StateHealthy || len(removed.Findings) != 1 || !strings.Contains(removed.Findings[0].Message, old) {
		t.Errorf("removed: %+v, %+v", removed.Verdict, removed.Findings)
	}

	var tried []symptom.Link
	replaced := plane(silent("cp1", "cp2", "cp3"))
	for i, url := range replaced.Untried(replaced.Node("cp1")) {
		tried = append(tried, symptom.Link{URL: url, ClusterID: "c1", MemberID: fmt.Sprint("a", i+1), OwnData: true})
	}
	d := plane(silent("cp1", "cp2", "cp3"), tried...).Decision()
	if want := setFlag("etcd-servers", clientURL(0)+","+clientURL(1)+","+clientURL(2)); d.State != topology.StateDegraded || d.Steps[0].Do != want {
		t.Errorf("replaced: %+v", d)
	}

	input := silent("cp1", "cp2", "cp3")
	topologytest.Stopped(input.Answers[2].Report, 4, 900)
	if down := plane(input, tried...); down.Decision().Has(decision.Is[decision.SetFlag]) || len(down.Untried(down.Node("cp1"))) > 0 {
		t.Errorf("the URL may be another name of a member that is down: %+v", down.Decision())
	}
}

func TestHealthyNeedsAProof(t *testing.T) {
	t.Parallel()
	etcdHosts := func(input *topology.Input) {
		topologytest.OnOwnHosts(input, 1, true)
		input.Answers = input.Answers[:1]
	}
	plain := func(input *topology.Input) {
		etcdHosts(input)
		input.Answers[0].Report.System = ""
	}
	ready := on(0, func(r *topology.Report) { r.APIServer.Ready = new(true) })
	noRead := on(0, func(r *topology.Report) { r.Health.ReadError = "request timed out" })
	slow := on(0, func(r *topology.Report) { r.Health.SyncSeconds = 0.1 })
	type changes = []func(*topology.Input)

	for name, tc := range map[string]struct {
		changes changes
		state   string
	}{
		"no answer":                     {nil, topology.StateUnknown},
		"ready on its node":             {changes{ready}, topology.StateHealthy},
		"ready on a slow disk":          {changes{ready, slow}, topology.StateDegraded},
		"only hosts of etcd":            {changes{etcdHosts}, topology.StateUnknown},
		"without Kubernetes":            {changes{plain}, topology.StateHealthy},
		"without Kubernetes and a read": {changes{plain, noRead}, topology.StateUnknown},
		"a StatefulSet":                 {changes{topologytest.InPods}, topology.StateHealthy},
		"a StatefulSet without a read":  {changes{topologytest.InPods, noRead}, topology.StateUnknown},
	} {
		input := silent("cp1")
		for _, change := range tc.changes {
			change(&input)
		}
		if d := newPlane(t, input, topology.Choice{}).Decision(); d.State != tc.state || d.Only(decision.Is[decision.Save]) != (tc.state == topology.StateHealthy) {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

func TestBlockedPeerIsNamed(t *testing.T) {
	t.Parallel()
	input := topologytest.Situation(t, 3, "cp1 cp2 cp3 leaderless, no API")
	input.Answers[0].Report.Failure = &symptom.Failure{UnreachedPeers: []symptom.Link{{URL: "https://10.0.0.2:2380", Error: "no route to host"}}}
	if v := newPlane(t, input, topology.Choice{}).Verdict; !strings.HasPrefix(v.Message, "cp1 cannot connect to the running etcd on cp2: no route to host.") {
		t.Error(v.Message)
	}
}

// TestCutOff checks that a member which reaches no peer ends the doubt whether etcd is up.
func TestCutOff(t *testing.T) {
	t.Parallel()
	peers := []symptom.Link{failsAt("https://10.0.0.2:2380", ""), failsAt("https://10.0.0.3:2380", "")}
	for _, tc := range []struct {
		size      int
		situation string
		unreached int
		state     string
		begins    string
	}{
		{3, "cp1 leaderless, cp2 cp3 off, no API", 2, topology.StateDown, "cp1 cannot connect to cp2 and cp3, so it has no quorum."},
		{3, "cp1 hangs, cp2 cp3 off, no API", 2, topology.StateDown, "cp1 cannot connect to cp2 and cp3, so it has no quorum."},
		{3, "cp1 leaderless, cp2 cp3 off, no API", 1, topology.StateUnknown, "cp2 and cp3"},
		{3, "cp1 leaderless, cp2 cp3 not asked, no API", 2, topology.StateUnknown, "cp2 and cp3"},
		{2, "cp1 leaderless, cp2 not asked, no API", 1, topology.StateDown, "cp1 cannot connect to cp2, so it has no quorum."},
		{2, "cp1 leaderless, cp2 not asked, no API", 0, topology.StateUnknown, "cp2"},
		{2, "cp1 hangs, cp2 off, no API", 1, topology.StateDown, ""},
	} {
		input := topologytest.Situation(t, tc.size, tc.situation)
		input.Answers[0].Report.Failure = &symptom.Failure{UnreachedPeers: peers[:tc.unreached]}
		c := newPlane(t, input, topology.Choice{})
		if v := c.Verdict; v.State != tc.state || !strings.HasPrefix(v.Message, tc.begins) {
			t.Errorf("%s: %+v", tc.situation, v)
		}
		if c.Verdict.State == topology.StateDown && (len(c.MayContinue()) == 2) != (tc.size == 3) {
			t.Errorf("%s: a restore needs the assertion for %q", tc.situation, c.MayContinue())
		}
	}
}

// TestCauseWithoutKubelet checks the links below etcd in a unit and in a StatefulSet.
func TestCauseWithoutKubelet(t *testing.T) {
	t.Parallel()
	inUnit := func(input *topology.Input) { topologytest.OnOwnHosts(input, 1, true) }
	for _, tc := range []struct {
		runner  func(*topology.Input)
		failure symptom.Failure
		cause   string
	}{
		{inUnit, symptom.Failure{Etcd: &symptom.FailedUnit{Restarting: true, Result: "core-dump", ExitCode: 11}}, "dies of SIGSEGV"},
		{inUnit, symptom.Failure{Etcd: &symptom.FailedUnit{Restarting: true, Result: "exit-code", ExitCode: 203}}, "cannot be executed"},
		{topologytest.InPods, symptom.Failure{ExitCode: 132}, "dies of SIGILL"},
		{topologytest.InPods, symptom.Failure{Pending: `Back-off pulling image "etcd:3.9"`}, "the pod cannot start: Back-off pulling image"},
	} {
		input := topologytest.Situation(t, 1, "cp1 stopped, no API")
		tc.runner(&input)
		input.Answers[0].Report.Failure = &tc.failure
		d := newPlane(t, input, topology.Choice{}).Decision()
		if !strings.Contains(d.Reasons[0], tc.cause) || d.Has(decision.Is[decision.Plan]) {
			t.Errorf("%s: %+v", tc.cause, d)
		}
	}
}

// A member is down, and its repair would not bring Kubernetes back.
func TestServersPrecedeMember(t *testing.T) {
	t.Parallel()
	input := silent("cp1", "cp2", "cp3")
	topologytest.Stopped(input.Answers[2].Report, 4, 900)
	for _, a := range input.Answers {
		a.Report.APIServer.Links = []symptom.Link{failsAt("https://10.0.0.9:2379", "")}
	}
	if v := newPlane(t, input, topology.Choice{}).Verdict; v.State != topology.StateDown || !strings.HasPrefix(v.Message, "On cp1 and cp2, the API server cannot use etcd") {
		t.Errorf("%+v", v)
	}
}

// The kubeconfig names an API server, and the workers use a dead load balancer.
func TestBypassedEndpoint(t *testing.T) {
	t.Parallel()
	const endpoint = "https://10.0.0.100:8443"
	for server, state := range map[string]string{"https://10.0.0.1:6443": topology.StateDegraded, endpoint: topology.StateHealthy} {
		input := topologytest.Input("cp1")
		input.Kubernetes.Server = server
		input.Answers[0].Report.APIServer.Ready = new(true)
		input.Answers[0].Report.APIServer.Endpoint = &symptom.Endpoint{URL: endpoint, Error: "refused"}
		if v := newPlane(t, input, topology.Choice{}).Verdict; v.State != state {
			t.Errorf("%s: %+v", server, v)
		}
	}
}

func TestExternalEtcdBeginsWithBrokenLink(t *testing.T) {
	t.Parallel()
	input := silent("cp1")
	topologytest.OnOwnHosts(&input, 1, true)
	input.Answers = input.Answers[1:]
	input.Answers[0].Report.APIServer.Links = []symptom.Link{failsAt(clientURL(0), "")}
	if d := newPlane(t, input, topology.Choice{}).Decision(); !strings.Contains(d.Reasons[0], "in its --etcd-servers") {
		t.Errorf("%+v", d)
	}
}

func TestRemovedMemberIsNamed(t *testing.T) {
	t.Parallel()
	r := topologytest.Situation(t, 3, "cp1 crashes").Answers[0].Report
	r.Manifests.Components[0].Container.LastWords = "server error: the member has been permanently removed from the cluster"
	topologytest.CheckNames(t, r.Judge(nil), "the cluster has removed this member")
}

// The API server of a removed member has no etcd, but its URL is right again after a rejoin.
func TestURLOfOwnEtcdStays(t *testing.T) {
	t.Parallel()
	input := topologytest.Situation(t, 3, "cp3 removed")
	server := &input.Answers[2].Report.APIServer
	server.Links = []symptom.Link{failsAt("https://127.0.0.1:2379", "")}
	server.Tried = []symptom.Link{{URL: clientURL(0), ClusterID: "c1", OwnData: true}}

	c := newPlane(t, input, topology.Choice{})
	if slices.ContainsFunc(c.Findings, func(f topology.Finding) bool { return strings.Contains(f.Message, "--etcd-servers") }) {
		t.Errorf("%+v", c.Findings)
	}
}
