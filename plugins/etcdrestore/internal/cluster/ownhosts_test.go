package cluster

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/save"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// advise returns the control plane, and the options of a user who has named all hosts with --ssh.
func advise(t *testing.T, in topology.Input, choice topology.Choice) (*topology.ControlPlane, *StatusOptions) {
	t.Helper()
	plane, err := topology.New(in, choice)
	kit.Must(t, err)
	o := &StatusOptions{ClusterOptions: cli.ClusterOptions{Options: cli.NewOptions()}}
	o.Program = cli.Plugin
	for _, a := range in.Answers {
		o.SSH = append(o.SSH, a.Host)
	}
	return plane, o
}

// ownHosts returns a situation of package topologytest in which etcd runs on its own hosts.
func ownHosts(t *testing.T, size int, text string, units bool) topology.Input {
	t.Helper()
	in := topologytest.Situation(t, size, text)
	topologytest.OnOwnHosts(&in, size, units)
	return in
}

// TestAdviceOnOwnHosts repeats all situations of package topologytest with etcd on its own hosts. The state must be
// the same, and no advice may need a part of the control plane on a host that does not have it.
func TestAdviceOnOwnHosts(t *testing.T) {
	t.Parallel()
	var (
		ofNodes      = regexp.MustCompile(`without a Node|without its label|without a pod|not ready|just made|moved by hand|only etcd.yaml`) // hosts of etcd cannot be in these situations
		ofPods       = regexp.MustCompile(`manifest|kubelet|overlooked|about to begin|edited|refuses|reset|volume|configured elsewhere|stale cache`)
		needsNode    = regexp.MustCompile(`--kubeconfig /etc|kubeadm (join|token)|with kubeadm|(delete|label) node|has no node|no node of this|--name kube-|is a control-plane node|its API server`)
		needsKubelet = regexp.MustCompile(`kubelet|crictl|containerd|kubeadm|pkill|etcd\.yaml`)
	)
	count := 0
	for _, c := range topologytest.Cases() {
		size, text := c.Size, c.Text
		if ofNodes.MatchString(text) {
			continue
		}
		stacked, _ := advise(t, topologytest.Situation(t, size, text), topology.Choice{})
		for _, units := range []bool{false, true} {
			if units && ofPods.MatchString(text) {
				continue
			}
			count++
			plane, o := advise(t, ownHosts(t, size, text, units), topology.Choice{})
			v := plane.Verdict
			wrong := func(what string) {
				t.Errorf("%d hosts, units %v, %s: %s\n%s: %s\n%s", size, units, text, what, v.State, v.Message, strings.Join(o.Commands(plane), "\n"))
			}
			// Kubernetes only knows the state of members that are pods.
			if v.State != stacked.Verdict.State && !strings.Contains(stacked.Verdict.Message, "known only from Kubernetes") {
				wrong("with etcd on the control-plane nodes, the state is " + stacked.Verdict.State)
			}
			if archived := "archive has the data"; strings.Contains(v.Message, archived) != strings.Contains(stacked.Verdict.Message, archived) {
				wrong("the archive is not offered")
			}
			texts := []string{v.Message}
			for _, f := range plane.Findings {
				if f.Node != topologytest.Client {
					texts = append(texts, f.Message, f.Resolve, f.Command)
				}
			}
			for _, s := range (decision.Reader{ByHand: true}).List(plane.Decision().Steps) {
				command := advice{ClusterOptions: &o.ClusterOptions}.command(plane, s, "snapshot.db")
				if command == "" {
					wrong(fmt.Sprintf("no command for the step %#v", s))
				}
				if s.On != topologytest.Client {
					texts = append(texts, command)
				}
			}
			for _, text := range texts {
				if needsNode.MatchString(text) || units && needsKubelet.MatchString(text) {
					wrong("not for a host of etcd: " + text)
				}
			}
		}
	}
	if count < 200 {
		t.Errorf("only %d situations", count)
	}
}

// TestNodesWithoutEtcd checks that status reports the problems of control-plane nodes without etcd.
func TestNodesWithoutEtcd(t *testing.T) {
	t.Parallel()
	expired := topologytest.Noon.AddDate(0, 0, -1)
	client := topology.Certificate{
		Name: "apiserver-etcd-client", File: "/etc/kubernetes/pki/apiserver-etcd-client.crt", State: "bad", Error: "expired", Expires: &expired,
		Renew: "kubeadm certs renew apiserver-etcd-client", RenewNote: "on the host of etcd, and copy it", RenewReason: reason.RenewOnEtcdHost,
	}
	server := topology.Certificate{Name: "apiserver", File: "/etc/kubernetes/pki/apiserver.crt", State: "bad", Error: "expired", Expires: &expired, Renew: "kubeadm certs renew apiserver"}
	const on = "ssh 10.0.0.50 "
	for name, tc := range map[string]struct {
		situation string
		change    func(*topology.Report)
		state     string
		next      []string // beginnings of the first commands
	}{
		"all well": {"all well", func(*topology.Report) {}, topology.StateHealthy, []string{cli.Plugin + " save"}},
		"the API server does not answer": {
			"no API", func(*topology.Report) {}, topology.StateUnknown, []string{on + "'tail -n 30 /var/log/pods/kube-system_*/kube-apiserver/*.log"},
		},
		"the API server has ended": {
			"no API", func(r *topology.Report) { r.Manifests.Components[0].Container.State = "exited" }, topology.StateDown,
			[]string{cli.Plugin + " recover"},
		},
		"the kubelet is down": {"all well", topologytest.NoKubelet, topology.StateDegraded, []string{cli.Plugin + " recover"}},
		"the certificate for etcd has expired": {
			"no API", func(r *topology.Report) { r.Certificates = []topology.Certificate{client} }, topology.StateDegraded,
			[]string{"# on the host of etcd", "kubeadm certs renew apiserver-etcd-client"},
		},
		"all certificates have expired": {
			"no API", func(r *topology.Report) { r.Certificates = []topology.Certificate{client, server} }, topology.StateDegraded,
			[]string{"# on the host of etcd", "kubeadm certs renew apiserver-etcd-client", "# then", on + "'sh -ec", on + "'grep -lsF", on + "systemctl restart kubelet"},
		},
		"etcd's CA has expired": {
			"no API", func(r *topology.Report) { r.Certificates[0].AuthorityExpired = true }, topology.StateDegraded,
			[]string{"# replace the CA certificate", cli.Plugin + " status"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := ownHosts(t, 3, tc.situation, false)
			tc.change(in.Answers[3].Report)
			plane, o := advise(t, in, topology.Choice{})
			got := o.Commands(plane)
			if plane.Verdict.State != tc.state || len(got) < len(tc.next) || !slices.EqualFunc(got[:len(tc.next)], tc.next, strings.HasPrefix) {
				t.Errorf("%s: %s\n%s", plane.Verdict.State, plane.Verdict.Message, strings.Join(got, "\n"))
			}
			kit.Must(t, plane.Check())
		})
	}
}

// TestMixedRoles checks a cluster in which cp1 has both roles, cp2 and cp3 only run etcd, and one node only
// runs an API server.
func TestMixedRoles(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]string{
		"all well":      "healthy: 3 of 3 members healthy.",
		"cp1 off":       "degraded: cp1 does not answer",
		"cp3 not asked": "degraded: cp3 was not asked: add it with --ssh. 2 of 3 members healthy: no restore needed.",
	} {
		in, stacked := ownHosts(t, 3, situation, false), topologytest.Situation(t, 3, situation)
		in.Answers[0] = stacked.Answers[0]
		in.Kubernetes.Nodes = append(in.Kubernetes.Nodes, stacked.Kubernetes.Nodes[0])
		plane, _ := advise(t, in, topology.Choice{})
		if got := plane.Verdict.State + ": " + plane.Verdict.Message; !strings.HasPrefix(got, want) || len(plane.Nodes) != 4 {
			t.Errorf("%s: %d nodes, %s\n%+v", situation, len(plane.Nodes), got, plane.Findings)
		}
	}
}

// TestLeaveOutEtcdHost checks that a restore can leave out a running host of etcd, which has no API server to stop.
func TestLeaveOutEtcdHost(t *testing.T) {
	t.Parallel()
	plane, _ := advise(t, ownHosts(t, 3, "cp3 stopped", true), topology.Choice{Exclude: []string{"cp3"}})
	kit.Must(t, plane.Check())
}

// TestChangeClusterOnOwnHosts checks that kubectl runs on a node that has a kubeconfig.
func TestChangeClusterOnOwnHosts(t *testing.T) {
	t.Parallel()
	plane, o := advise(t, ownHosts(t, 3, "no API", false), topology.Choice{})
	if got := (advice{ClusterOptions: &o.ClusterOptions}).changeCluster(plane, "delete node w1"); !strings.HasPrefix(got, "ssh 10.0.0.50 kubectl ") {
		t.Error(got)
	}
}

// TestSaveWithoutEtcdHosts checks that save uses a control-plane node if the hosts of etcd were not asked, or
// refuse the login.
func TestSaveWithoutEtcdHosts(t *testing.T) {
	t.Parallel()
	for situation, state := range map[string]string{"cp1 not asked": topology.StateExternal, "cp1 without a login": topology.StateUnknown} {
		in := ownHosts(t, 1, situation, false)
		in.Answers[len(in.Answers)-1].Report.Health = topology.Health{Serves: true, Revision: 48211}
		plane, _ := advise(t, in, topology.Choice{})
		o := &SaveOptions{ClusterOptions: cli.ClusterOptions{Options: cli.NewOptions()}}
		if next := targetOf(&o.ClusterOptions).afterSave(plane, "a.db"); state == topology.StateExternal && !strings.HasSuffix(next, " restore a.db --ssh root@10.0.0.1") {
			t.Errorf("%s: the next command is %s", situation, next)
		}
		source, err := save.NewPlan(fleettest.New(), plane, o.request())
		if err != nil || source.Node.Name != topologytest.Client || plane.Verdict.State != state || len(plane.External()) > 0 != (state == topology.StateExternal) {
			t.Errorf("%s: %s, %+v, %v", situation, plane.Verdict.State, source, err)
		}
	}
}

// TestAdviceAfterRestore checks the advice for destroyed members: only a Node that exists is deleted.
func TestAdviceAfterRestore(t *testing.T) {
	t.Parallel()
	const lost = "cp3 off, no API"
	hosts, mixed := ownHosts(t, 3, lost, false), ownHosts(t, 3, lost, false)
	hosts.Answers = hosts.Answers[:3]
	mixed.Answers[0] = topologytest.Situation(t, 3, lost).Answers[0]
	const urls, restart = "remove the URLs of cp3 from --etcd-servers", "No API server was restarted"
	for name, tc := range map[string]struct {
		in    topology.Input
		nodes []string
		want  []string
	}{
		"etcd on the control-plane nodes": {topologytest.Situation(t, 3, lost), []string{"cp1", "cp2", "cp3"}, []string{"delete node cp3"}},
		"it joined after the snapshot":    {topologytest.Situation(t, 3, lost), []string{"cp1", "cp2"}, nil},
		"only hosts of etcd were asked":   {hosts, nil, []string{urls, restart}},
		"hosts of etcd and a node":        {ownHosts(t, 3, lost, false), []string{topologytest.Client}, []string{urls}},
		"all three roles":                 {mixed, []string{"cp1", topologytest.Client}, []string{urls}},
	} {
		gone := []string{"cp3"}
		plane, _ := advise(t, tc.in, topology.Choice{Exclude: gone})
		r := clusterResult{
			Outcome: "complete", Check: &proof.Report{Nodes: tc.nodes}, Excluded: gone, destroyed: gone, plane: plane,
			change: strings.Clone, rejoin: strings.Clone,
		}
		got := strings.Join(strings.Fields(r.Words()), " ")
		for _, advice := range []string{"delete node cp3", urls, restart} {
			if strings.Contains(got, advice) != slices.Contains(tc.want, advice) {
				t.Errorf("%s: %q is wrong or missing: %s", name, advice, got)
			}
		}
	}
}

// An API server with wrong --etcd-servers is down, although the etcd that the user has named is healthy.
func TestAPIServerCannotReachItsEtcd(t *testing.T) {
	t.Parallel()
	in := ownHosts(t, 1, "all well", false)
	in.Kubernetes = nil
	in.KubernetesErr = syscall.ECONNREFUSED
	client := in.Answers[len(in.Answers)-1].Report
	client.APIServer.EtcdServers = []string{"https://10.0.0.131:2379"}
	client.Health = topology.Health{Error: "https://10.0.0.131:2379: unreachable: connection refused", Reason: reason.NoAnswer}
	client.APIServer.Links = []symptom.Link{{URL: "https://10.0.0.131:2379", Error: "unreachable: connection refused"}}

	plane, o := advise(t, in, topology.Choice{})
	steps := strings.Join(o.Commands(plane), "\n")
	if !strings.Contains(plane.Verdict.Message, "no API server is ready") || !strings.Contains(steps, "correct --etcd-servers") {
		t.Errorf("%s: %s\n%s", plane.Verdict.State, plane.Verdict.Message, steps)
	}
}
