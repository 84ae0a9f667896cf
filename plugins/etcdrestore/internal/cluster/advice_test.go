package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestRejoinCommand checks that the printed command also connects to the node that has to rejoin.
func TestRejoinCommand(t *testing.T) {
	t.Parallel()
	at := &topology.Member{Name: "cp3", PeerURLs: []string{"https://10.0.0.3:2380"}}
	for name, tc := range map[string]struct {
		ssh   []string
		local bool
		node  *topology.Node
		want  string
	}{
		"helper pods":        {nil, false, &topology.Node{Name: "cp3"}, "x rejoin cp3"},
		"given":              {[]string{"root@cp1", "root@10.0.0.3"}, false, &topology.Node{Name: "cp3", Host: "10.0.0.3"}, "x rejoin cp3 --ssh root@cp1,root@10.0.0.3"},
		"by its peer URL":    {[]string{"root@cp1"}, false, &topology.Node{Name: "cp3", Member: at}, "x rejoin cp3 --ssh root@cp1,root@10.0.0.3"},
		"given, and is down": {[]string{"root@cp1", "root@10.0.0.3"}, false, &topology.Node{Name: "cp3", Member: at}, "x rejoin cp3 --ssh root@cp1,root@10.0.0.3"},
		"no user":            {[]string{"cp1"}, false, &topology.Node{Name: "cp3", Member: at}, "x rejoin cp3 --ssh cp1,10.0.0.3"},
		"no member":          {[]string{"cp1"}, false, &topology.Node{Name: "cp3"}, "x rejoin cp3 --ssh cp1,[USER@]HOST"},
		"nothing known":      {[]string{"cp1"}, false, nil, "x rejoin cp3 --ssh cp1,[USER@]HOST"},
		"this machine":       {[]string{"cp1"}, true, &topology.Node{Name: "cp3", Host: "here"}, "x rejoin cp3 --local --ssh cp1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := &cli.ClusterOptions{Options: cli.NewOptions(), SSH: tc.ssh, Local: tc.local}
			o.Program = "x"
			plane := &topology.ControlPlane{}
			if tc.node != nil {
				plane.Nodes = append(plane.Nodes, *tc.node)
			}
			if got := (advice{ClusterOptions: o}).Rejoin(plane, "cp3"); got != tc.want {
				t.Errorf("%s, want %s", got, tc.want)
			}
		})
	}
	o := &cli.ClusterOptions{Options: cli.NewOptions(), SSH: []string{"cp1"}}
	o.Program = "x"
	if got := (advice{ClusterOptions: o}).Rejoin(nil, "cp3"); got != "x rejoin cp3 --ssh cp1,[USER@]HOST" {
		t.Errorf("without a survey: %s", got)
	}
}

// TestAskNamesEachNodeOnce checks the command for a node that starts no helper pod, with and without a known address.
func TestAskNamesEachNodeOnce(t *testing.T) {
	t.Parallel()
	o := &cli.ClusterOptions{Options: cli.NewOptions()}
	o.Program = "x"
	plane := &topology.ControlPlane{Nodes: []topology.Node{{Name: "cp1"}, {Name: "cp2"}}}
	for _, address := range []string{"10.0.0.2", "cp2"} {
		step := decision.Step{Do: decision.Ask{Nodes: []string{"cp2"}, Hosts: []string{address}}}
		got := advice{ClusterOptions: o}.CommandsFor(plane, []decision.Step{step})[0]
		if want := "x status --ssh root@cp1,root@" + address; got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// TestChangeCluster checks that no command changes Kubernetes with the user's kubeconfig, unless it is
// known to belong to this cluster. Another cluster may have the same node names.
func TestChangeCluster(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ssh       []string
		situation string
		want      string
	}{
		"through its own API server": {nil, "all well", "kubectl delete node cp3"},
		"proven":                     {[]string{"root@10.0.0.1"}, "all well", "kubectl delete node cp3"},
		"another cluster":            {[]string{"root@10.0.0.1"}, "API of another cluster", "ssh root@10.0.0.1 kubectl --kubeconfig /etc/kubernetes/admin.conf delete node cp3"},
		"unproven":                   {[]string{"root@10.0.0.1"}, "API without a proof", "ssh root@10.0.0.1 kubectl --kubeconfig /etc/kubernetes/admin.conf delete node cp3"},
		"no answer":                  {[]string{"root@10.0.0.1"}, "no API", "ssh root@10.0.0.1 kubectl --kubeconfig /etc/kubernetes/admin.conf delete node cp3"},
	} {
		plane, err := topology.New(topologytest.Situation(t, 3, tc.situation), topology.Choice{})
		kit.Must(t, err)
		o := &cli.ClusterOptions{Options: cli.NewOptions(), SSH: tc.ssh}
		if got := (advice{ClusterOptions: o}).changeCluster(plane, "delete node cp3"); got != tc.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestLeftOutByHost checks that excluded nodes are also recognized by their host. Otherwise the check
// after a restore would fail.
func TestLeftOutByHost(t *testing.T) {
	t.Parallel()
	told := topologytest.Input("cp1", "cp2")
	told.Answers[1] = topology.Answer{Host: "10.0.0.2", Err: errors.New("No route to host")}
	plane, err := topology.New(told, topology.Choice{})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fleettest.New().Scope(plane, []string{"cp2"}).Excluded, []string{"cp2", "10.0.0.2"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestAdviceForWaitingEtcd checks the commands for the last member with data, whose etcd has started without a
// quorum. With --ssh-sudo, every program of a command has to run as root.
func TestAdviceForWaitingEtcd(t *testing.T) {
	t.Parallel()
	plane, o := advise(t, topologytest.Situation(t, 3, "cp1 hangs, cp2 cp3 damaged, no API"), topology.Choice{})
	o.SSHSudo = true
	got := advice{ClusterOptions: &o.ClusterOptions}.CommandsFor(plane, decision.Reader{ByHand: true}.List(plane.Decision().Steps))
	want := []string{
		"ssh 10.0.0.1 " + output.Quote("sudo sh -c 'systemctl stop kubelet; grep -lsF -e etcd-01234567 /proc/[0-9]*/cgroup | cut -d/ -f3 | xargs -r kill -9'"),
		o.Command("save " + snapshotName(plane) + " --tail include"),
		o.Command("plan " + snapshotName(plane)),
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

// TestNoShellForActions checks that status names recover for what recover does, and says why where a guard refuses.
func TestNoShellForActions(t *testing.T) {
	t.Parallel()
	const recoverCommand = cli.Plugin + " recover --"
	for situation, want := range map[string][]string{ // beginnings of the steps
		"cp3 stopped, cp3 no kubelet":        {recoverCommand},
		"cp3 empty, cp3 no kubelet":          {recoverCommand},
		"cp3 hangs":                          {recoverCommand},
		"cp3 without a Node":                 {recoverCommand},
		"cp1 cp2 cp3 full":                   {recoverCommand},
		"cp1 hangs, cp2 cp3 damaged, no API": {recoverCommand},

		"cp1 hangs, cp2 cp3 off, no API": {"ssh 10.0.0.1 'tail", "# power on", cli.Plugin + " status", "# only if cp2 and cp3 are gone", recoverCommand},
		"cp1 stopped, cp1 no kubelet, cp2 cp3 off, no API": {
			"# recover does not start kubelet on cp1, because too few members answer for a quorum",
			"# power on", cli.Plugin + " status", "# only if cp2 and cp3 are gone", cli.Plugin + " save", cli.Plugin + " plan",
		},
	} {
		plane, o := advise(t, topologytest.Situation(t, 3, situation), topology.Choice{})
		if got := o.Commands(plane); !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("%s: got %q, want %q", situation, got, want)
		}
	}
}
