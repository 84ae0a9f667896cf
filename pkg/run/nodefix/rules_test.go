package nodefix

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestCheckFlag(t *testing.T) {
	t.Parallel()
	for arg, accepted := range map[string]bool{
		"etcd --force-new-cluster=":                                               true,
		"kube-apiserver --etcd-servers=https://a:2379,http://[::1]:2379":          true,
		"kube-apiserver --etcd-servers-overrides=/events#https://a:1;https://b:1": true,
		"etcd --force-new-cluster=true":                                           false,
		"etcd --data-dir=/tmp":                                                    false,
		"kube-apiserver --etcd-servers=":                                          false,
		"kube-apiserver --etcd-servers=https://a:1/ --anonymous-auth":             false,
		"kube-apiserver --etcd-servers-overrides=/events":                         false,
		"kube-apiserver --authorization-mode=https://a:1":                         false,
		"": false,
	} {
		component, word, _ := strings.Cut(arg, " --")
		name, value, _ := strings.Cut(word, "=")
		if err := checkFlag(decision.SetFlag{Component: component, Name: name, Value: value}); (err == nil) != accepted {
			t.Errorf("%q: %v", arg, err)
		}
	}
}

func TestMove(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ from, to, text, want string }{
		{"10.0.0.1", "10.0.0.2", "a=https://10.0.0.1:2380,b=https://10.0.0.11:2380 110.0.0.1 10.0.0.1\n", "a=https://10.0.0.2:2380,b=https://10.0.0.11:2380 110.0.0.1 10.0.0.2\n"},
		{"fd00::1", "fd00::2", "https://[fd00::1]:2380 fd00::1a host: fd00::1", "https://[fd00::2]:2380 fd00::1a host: fd00::2"},
	} {
		if got := string(move{tc.from, tc.to}.apply([]byte(tc.text))); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
}

// TestFit checks which manifests of etcd fit a member whose mirror pod was ready with the image etcd:3.7.0.
func TestFit(t *testing.T) {
	t.Parallel()
	const manifest = `{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "etcd"}, "spec": {
		"containers": [{"name": "etcd", "image": "etcd:3.7.0", "volumeMounts": [{"name": "data", "mountPath": "/data"}],
			"command": ["etcd", "--name=cp1", "--data-dir=/data", "--initial-advertise-peer-urls=https://cp1:2380", "--force-new-cluster"]}],
		"volumes": [{"name": "data", "hostPath": {"path": "/current"}}]}}`
	members := []schema.Member{{ID: 1, Name: "cp1", PeerURLs: []string{"https://cp1:2380"}}, {ID: 2, Name: "cp2"}}
	at := func(index uint64) evidence.Source {
		return evidence.Source{MemberID: 1, Members: members, ConsistentIndex: index}
	}
	n := &Node{Host: kubeadm.Node{Root: t.TempDir()}, Facts: &node.Facts{Setup: nodesetup.Default(), Data: node.Data{
		Dir: node.Directory{Path: "/current"}, Source: at(9),
		Found: []node.Found{{Path: "/equal", Source: at(9)}, {Path: "/older", Source: at(8)}, {Path: "/replaced", Source: at(10), Replaced: true}},
	}}}

	for _, tc := range []struct{ old, by, refusal string }{
		{"", "", ""},
		{"/current", "/equal", ""},
		{"/current", "/older", "written last"},
		{"/current", "/replaced", "written last"},
		{"/current", "/empty", "written last"},
		{"--data-dir=/data", "--data-dir=/elsewhere", "in no volume"},
		{"--name=cp1", "--name=cp2", "for the member cp2"},
		{"https://cp1", "https://cp2", "peer URL"},
		{"--force-new-cluster", "--wal-dir=/data/wal", "the WAL"},
		{"--force-new-cluster", "--listen-peer-urls=https://192.0.2.77:2380", "does not have its address"},
		{"etcd:3.7.0", "etcd:latest", "version of the data"},
	} {
		m, err := staticpod.Parse([]byte(strings.Replace(manifest, tc.old, tc.by, 1)))
		kit.Must(t, err)
		fitted, err := n.fit(t.Context(), m, "etcd", &kubeadm.Mirror{Image: "etcd:3.7.0", Ready: true})
		switch {
		case (err == nil) != (tc.refusal == ""), !strings.Contains(fmt.Sprint(err), tc.refusal):
			t.Errorf("with %s: %v", tc.by, err)
		case err == nil && strings.Contains(string(fitted.Bytes()), "force-new-cluster"):
			t.Errorf("with %s, the manifest keeps --force-new-cluster", tc.by)
		}
	}
}
