//go:build integration

package topology_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/collect"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// harmful matches commands that stop, move, remove, reset or replace something.
var harmful = regexp.MustCompile(`(^|[ ;])(mv|rm|kill|pkill|poweroff|systemctl (stop|restart|disable)|kubectl delete|kubeadm (reset|join)) |poweroff|--cluster-reset`)

// harm reports whether a step can lose data. A plan loses nothing if the data was saved before.
func harm(s decision.Step) bool {
	switch s.Do.(type) {
	case decision.RestoreHere, decision.Rebuild, decision.Rejoin, decision.GiveUp, decision.RemoveMember, decision.StopEtcd, decision.MoveAside,
		decision.Restart, decision.RestartKubelet:
		return true
	}
	return harmful.MatchString(textOf(s))
}

// TestNoHarm checks the advice for machines with intact data and different programs that run the
// control plane. No step may do harm, whether etcd serves or not. Each exception has a cause that is a
// known fact.
func TestNoHarm(t *testing.T) {
	t.Parallel()
	data := nodetest.New(t) // made by a real etcd
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	data.Host(t, c, c.Members[0])
	c.Start(t)
	_, err := c.Client(t).Put(t.Context(), "/registry/deployments/shop/web", "x")
	kit.Must(t, err)
	c.Kill(t)

	const manifests, units = "/etc/kubernetes/manifests/", "/etc/systemd/system/"
	read := func(n *nodetest.Node) string {
		text, err := os.ReadFile(n.Path(manifests + "etcd.yaml"))
		kit.Must(t, err)
		return string(text)
	}
	edit := func(change func(string) string) func(*nodetest.Node) {
		return func(n *nodetest.Node) { n.Write(t, manifests+"etcd.yaml", change(read(n))) }
	}
	beside := func(name string, change func(string) string) func(*nodetest.Node) {
		return func(n *nodetest.Node) { n.Write(t, manifests+name, change(read(n))) }
	}
	same := func(text string) string { return text }
	replace := func(old, by string) func(string) string {
		return func(text string) string { return strings.Replace(text, old, by, 1) }
	}
	bare := func(files ...string) func(*nodetest.Node) { // without any file of kubeadm
		return func(n *nodetest.Node) {
			kit.Must(t, os.RemoveAll(n.Path("/etc/kubernetes")), os.RemoveAll(n.Path("/var/lib/kubelet")))
			for i := 0; i < len(files); i += 2 {
				n.Write(t, files[i], files[i+1])
			}
		}
	}
	etcd := func(start string) string { return "[Service]\nExecStart=" + start + "\n" }
	for name, tc := range map[string]struct {
		change func(*nodetest.Node)
		layout string
		fact   string // a harmful command whose cause is known
	}{
		"kubeadm":                  {func(*nodetest.Node) {}, "kubeadm", ""},
		"a separator at the end":   {edit(func(text string) string { return text + "---\n" }), "kubeadm", ""},
		"a mistake":                {edit(replace("  containers:", " containers:")), "kubeadm", ""},
		"a key twice":              {edit(replace("kind: Pod", "kind: Pod\nkind: Pod")), "kubeadm", ""},
		"saved on Windows":         {edit(func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }), "kubeadm", ""},
		"through a shell":          {edit(replace("    - etcd\n", "    - sh\n    - -c\n    - exec etcd\n")), "kubeadm", ""},
		"a directory in no volume": {edit(replace("--data-dir=/var/lib/etcd", "--data-dir=/var/lib/etcd-backup")), "kubeadm", ""},
		"its name is another": {func(n *nodetest.Node) {
			kit.Must(t, os.Rename(n.Path(manifests+"etcd.yaml"), n.Path(manifests+"main.manifest")))
		}, "kubeadm", ""},
		"moved away": {func(n *nodetest.Node) {
			kit.Must(t, os.Rename(n.Path(manifests+"etcd.yaml"), n.Path("/etc/kubernetes/etcd.yaml")))
		}, "kubeadm", ""},
		"a second etcd, for events": {beside("etcd-events.yaml", func(text string) string {
			return strings.ReplaceAll(strings.ReplaceAll(text, "component: etcd", "component: etcd-events"), "name: etcd\n", "name: etcd-events\n")
		}), "kubeadm", ""},
		"an edited copy":              {beside("etcd.yaml.new", func(text string) string { return text + "# edited\n" }), "kubeadm", ""},
		"the same copy":               {beside("etcd.yaml.bak", same), "kubeadm", "mv -n"},
		"notes":                       {beside("notes.txt", func(string) string { return "remember the milk" }), "kubeadm", "mv -n"},
		"a unit of etcd":              {bare(units+"etcd.service", etcd("/usr/local/bin/etcd --data-dir=/var/lib/etcd")), "etcd", ""},
		"a unit that starts a shell":  {bare(units+"etcd.service", etcd(`/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd --data-dir=/var/lib/etcd"`)), "etcd", ""},
		"a unit that starts a script": {bare(units+"etcd.service", etcd("/opt/start-etcd.sh")), "etcd", ""},
		"a unit that starts Docker":   {bare(units+"etcd.service", etcd("/usr/bin/docker run -v /var/lib/etcd:/data quay.io/coreos/etcd:v3.6.5 etcd --data-dir=/data")), "etcd", ""},
		"k3s":                         {bare("/var/lib/rancher/k3s/server/token", "x"), "k3s", ""},
		"RKE2":                        {bare("/var/lib/rancher/rke2/server/db/etcd/config", "name: cp1\ndata-dir: /var/lib/etcd\n"), "RKE2", ""},
		"k0s":                         {bare("/var/lib/k0s/pki/admin.conf", "x"), "k0s", ""},
		"MicroK8s":                    {bare("/var/snap/microk8s/current/args/kube-apiserver", "x"), "MicroK8s", ""},
		"Talos":                       {bare("/etc/os-release", "NAME=\"Talos\"\nID=talos\n"), "Talos", ""},
		"OpenShift":                   {func(n *nodetest.Node) { n.Write(t, "/etc/kubernetes/static-pod-resources/etcd-certs/x", "") }, "OpenShift", ""},
		"Canonical Kubernetes": {func(n *nodetest.Node) {
			bare("/etc/kubernetes/admin.conf", "x", "/etc/kubernetes/pki/apiserver.crt", "x", "/etc/kubernetes/pki/etcd/server.crt", "x", "/var/snap/k8s/common/args/kube-apiserver", "x")(n)
		}, "Canonical Kubernetes", ""},
		"kOps":                        {func(n *nodetest.Node) { n.Write(t, "/opt/kops/conf/kube_env.yaml", "") }, "kOps", ""},
		"files of a k3s that is gone": {func(n *nodetest.Node) { n.Write(t, "/var/lib/rancher/k3s/server/token", "x") }, "kubeadm", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := nodetest.New(t)
			n.WriteEtcd(t, nodetest.EtcdFlags{Name: c.Members[0].Name, PeerURL: c.Members[0].PeerURL, ClientURL: c.Members[0].ClientURL, InitialCluster: c.InitialCluster()})
			kit.Must(t, os.CopyFS(n.Path("/var/lib/etcd"), os.DirFS(data.Path("/var/lib/etcd"))))
			tc.change(n)
			facts := node.Look(t.Context(), node.Config{Root: n.Node})
			facts.Root = true // root can read the complete directory
			if facts.Layout.Name != tc.layout || facts.Nothing() {
				t.Errorf("it is taken for %+v", facts.Layout)
			}
			for _, serves := range []bool{false, true} {
				r := collect.NewReport(facts, nil)
				r.Kubelet.Running, r.Kubelet.Healthy = true, true
				if serves {
					r.Health = topology.Health{Serves: true, Revision: r.Data.Revision, Leader: r.Data.MemberID, IsLeader: true}
					r.Data.InUse = r.Etcd.StorageError == ""
				}

				c, err := topology.New(topology.Input{Time: r.Time, Answers: []topology.Answer{{Host: "cp1", Report: &r}}}, topology.Choice{})
				kit.Must(t, err)
				for who, v := range map[string]verdict{"node status": judged(&r), "status": verdictOf(c)} {
					if v.State == topology.StateLost {
						t.Errorf("%s, serves %t: %s: %s", who, serves, v.State, v.Message)
					}
					for _, s := range v.Steps {
						if harm(s) && (tc.fact == "" || !strings.HasPrefix(textOf(s), tc.fact)) {
							t.Errorf("%s, serves %t: %s: %s\n\t> %T %s", who, serves, v.State, v.Message, s.Do, textOf(s))
						}
					}
				}
			}
		})
	}
}

// The commands of a distribution need its running server.
func TestStoppedDistributionIsSalvaged(t *testing.T) {
	t.Parallel()
	in := topologytest.Situation(t, 1, "cp1 bad page, no API")
	in.Answers[0].Report.Layout = &layout.Layout{Name: "k3s"}
	if v := verdictOf(newPlane(t, in, topology.Choice{})); v.State != topology.StateDown || !slices.Equal(words(v.Steps), []string{"save cp1"}) {
		t.Errorf("%s: %s: %q", v.State, v.Message, words(v.Steps))
	}
}
