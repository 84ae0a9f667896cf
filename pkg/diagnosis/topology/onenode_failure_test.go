package topology_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// checkNames checks that advice contains a text, and neither replaces the data nor starts the kubelet.
func checkNames(t *testing.T, a topology.Advice, want string) {
	t.Helper()
	useless := func(s topology.Step) bool {
		return s.Do == topology.DoSave || s.Do == topology.DoRun || s.Arg == "systemctl start kubelet"
	}
	if !strings.Contains(a.Message, want) || slices.ContainsFunc(a.Steps, useless) {
		t.Errorf("want %q: %+v", want, a)
	}
}

func TestNodeNamesWhyAStartIsUseless(t *testing.T) {
	t.Parallel()
	for want, facts := range map[string]node.Failure{
		"out of memory, with a limit of 48Mi": {OutOfMemory: true, MemoryLimit: "48Mi"},
		"no limit of its own":                 {OutOfMemory: true},
		"which needs etcd 3.7":                {ImageVersion: "3.6.4", DataVersion: "3.7"},
		"the kubelet is crash-looping":        {Kubelet: &node.FailedUnit{Restarts: 2, Restarting: true}},
		"nginx (PID 7)":                       {PortHolders: []string{"nginx (PID 7) listens on :2380"}},
		"/a.crt, which does not exist":        {Missing: []string{"/a.crt"}},
		"cannot get the image etcd:3.7.9":     {MissingImage: "etcd:3.7.9", KubeletErrors: []string{"ErrImagePull"}},
	} {
		r := topologytest.Input("cp1").Answers[0].Report
		topologytest.Stopped(r, 4, 900)
		facts.EtcdErrors = []string{"address already in use", "open /pki/a.crt"}
		r.Failure = &facts
		if facts.Kubelet != nil {
			topologytest.NoKubelet(r)
		}

		checkNames(t, r.Judge(nil), want)
	}
}

// A data directory is only a guess while etcd's settings cannot be read.
func TestBrokenSettingsNeedNoRestore(t *testing.T) {
	t.Parallel()
	const start = "ExecStart=/usr/local/bin/etcd"
	for name, tc := range map[string]struct{ unit, file, text, want string }{
		"a tab":                        {start + " --config-file /etc/etcd.yml", "/etc/etcd.yml", "a:\n\tb: c\n", "/etc/etcd.yml"},
		"no configuration":             {start + " --config-file /etc/etcd.yml", "/other", "", "/etc/etcd.yml"},
		"no environment file":          {start + "\nEnvironmentFile=/etc/etcd.env", "/other", "", "/etc/etcd.env"},
		"no optional environment file": {start + "\nEnvironmentFile=-/etc/etcd.env", "/other", "", "/etc/etcd.env"},
		"a directory":                  {start + "\nEnvironmentFile=/etc/etcd.env", "/etc/etcd.env/a", "", "/etc/etcd.env"},
		"another encoding":             {start + "\nEnvironmentFile=-/etc/etcd.env", "/etc/etcd.env", "ETCD_DATA_DIR=/d\xe4ta\n", "/etc/etcd.env"},
		"an open quote":                {start + ` --data-dir "/data`, "/other", "", "etcd.service"},
		"a manifest":                   {"", "/etc/kubernetes/manifests/etcd.yaml", "a:\n\tb: c\n", "etcd.yaml"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := nodetest.New(t)
			if tc.unit != "" {
				n.Write(t, "/etc/systemd/system/etcd.service", "[Service]\n"+tc.unit+"\n")
				n.Write(t, "/etc/systemd/system/multi-user.target.wants/etcd.service", "")
			} else {
				n.WriteEtcd(t, nodetest.EtcdFlags{})
			}
			n.Write(t, tc.file, tc.text)
			kit.Must(t, os.MkdirAll(n.Path("/var/lib/etcd"), 0o700))

			r := topology.NewReport(node.Look(t.Context(), node.Config{Root: n.Node, CheckData: true}), nil)
			r.Root = true
			checkNames(t, r.Judge(nil), tc.want)
		})
	}
}
