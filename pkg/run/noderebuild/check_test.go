package noderebuild

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/certtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const pkiDir = nodesetup.DefaultCertificates

// world has a new machine, as a directory, and the backup of a cluster.
type world struct {
	host     kubeadm.Node
	plan     *Plan
	snapshot *snapshot.File
}

func newWorld(t *testing.T, endpoint string, more ...fixture.Value) *world {
	t.Helper()
	configMap := func(name, key, text string) fixture.Value {
		return fixture.Value{Key: "/registry/configmaps/kube-system/" + name, Value: fmt.Appendf(nil,
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q},"data":{%q:%q}}`, name, key, text)}
	}
	file := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(file, fixture.Options{Keys: 60, Bytes: 100_000, Also: append([]fixture.Value{
		configMap("kubeadm-config", "ClusterConfiguration", `apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.2
controlPlaneEndpoint: `+endpoint+`
networking: {podSubnet: 10.244.0.0/16}
etcd: {local: {dataDir: /var/lib/etcd-restored-20261126T120000Z-4f2a, extraArgs: [{name: quota-backend-bytes, value: "8589934592"}]}}
apiServer:
  extraVolumes: [{name: keys, hostPath: /etc/keys.yaml, mountPath: /keys.yaml, pathType: File}]
`),
		{Key: "/registry/configmaps/kube-public/cluster-info", Value: []byte(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"cluster-info"},"data":{"kubeconfig":"apiVersion: v1\nkind: Config\nclusters:\n- cluster:\n    server: https://old.example.com:6443\n  name: \"\"\n"}}`)},
		configMap("kube-root-ca.crt", "ca.crt", "CA certificates of pods"),
		configMap("kubelet-config", "kubelet", "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nmaxPods: 50\n"),
	}, more...)}))
	w := &world{host: kubeadm.Node{Root: t.TempDir()}}
	write(t, w.host.Path("/etc/keys.yaml"), "")
	var err error
	w.snapshot, err = snapshot.OpenContext(t.Context(), file)
	kit.Must(t, err)
	t.Cleanup(func() { w.snapshot.Close() })
	w.plan = &Plan{Snapshot: file, Member: "cp1: new", Address: "198.51.100.11", DataDir: w.host.Path("/var/lib/etcd"), PKI: t.TempDir()}
	writePKI(t, w.plan.PKI)
	return w
}

// writePKI writes the files of new CAs with kubeadm's names.
func writePKI(t *testing.T, dir string) {
	t.Helper()
	now := time.Now()
	a := certtest.New(t, now.Add(-time.Hour), now.Add(time.Hour))
	for _, name := range []string{"ca", "front-proxy-ca", "etcd/ca", "sa"} {
		cert, key := a.Issue(t, now.Add(-time.Hour), now.Add(time.Hour), name)
		public := ".crt"
		if name == "sa" {
			public = ".pub"
		}
		write(t, filepath.Join(dir, name+public), string(cert))
		write(t, filepath.Join(dir, name+".key"), string(key))
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	kit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600))
}

// TestConfigure checks that kubeadm's configuration is the old one, except for the name, address and data directory of
// this machine. The name has characters that are special in YAML.
func TestConfigure(t *testing.T) {
	t.Parallel()
	for _, endpoint := range []string{"", "api.example.com:6443"} {
		w := newWorld(t, "old.example.com:6443")
		kit.Must(t, w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot, Endpoint: endpoint}))
		want := "old.example.com:6443"
		if endpoint != "" {
			want = endpoint
		}
		if w.plan.Endpoint != want || w.plan.Version != "v1.37.2" || w.plan.root != "CA certificates of pods" {
			t.Errorf("%+v", w.plan)
		}
		if moved := w.plan.WasAt == "https://old.example.com:6443"; moved != (endpoint != "") || !moved && w.plan.WasAt != "" {
			t.Errorf("with the endpoint %q, the old one is %q", endpoint, w.plan.WasAt)
		}
		parts := strings.Split(w.plan.Config, "---\n")
		if len(parts) != 3 {
			t.Fatal(w.plan.Config)
		}
		var init struct {
			NodeRegistration struct{ Name string }
			LocalAPIEndpoint struct{ AdvertiseAddress string }
		}
		var cluster struct {
			ControlPlaneEndpoint string
			Networking           struct{ PodSubnet string }
			Etcd                 struct {
				Local struct {
					DataDir   string
					ExtraArgs []struct{ Name, Value string }
				}
			}
		}
		kit.Must(t, yaml.Unmarshal([]byte(parts[0]), &init), yaml.Unmarshal([]byte(parts[1]), &cluster))
		local := cluster.Etcd.Local
		if init.NodeRegistration.Name != w.plan.Member || init.LocalAPIEndpoint.AdvertiseAddress != w.plan.Address ||
			cluster.ControlPlaneEndpoint != want || local.DataDir != w.plan.DataDir || len(local.ExtraArgs) != 1 || cluster.Networking.PodSubnet != "10.244.0.0/16" {
			t.Errorf("%+v, %+v", init, cluster)
		}
		if !strings.Contains(parts[2], "maxPods: 50\n") {
			t.Errorf("the kubelets' configuration is\n%s", parts[2])
		}
	}
}

// TestCheck checks that a machine is refused if it has files of a cluster, or if files of this cluster are missing (I3).
func TestCheck(t *testing.T) {
	t.Parallel()
	with := func(path string) func(*testing.T, *world) {
		return func(t *testing.T, w *world) { write(t, w.host.Path(path), "other") }
	}
	for name, tc := range map[string]struct {
		change func(*testing.T, *world)
		want   string // in the error; "": no error
	}{
		"a new machine":     {func(*testing.T, *world) {}, ""},
		"the CAs are there": {func(t *testing.T, w *world) { kit.Must(t, os.CopyFS(w.host.PKI(""), os.DirFS(w.plan.PKI))) }, ""},
		"another CA":        {with("/etc/kubernetes/pki/ca.crt"), "ca.crt, of another cluster"},
		"a barrier":         {with("/var/lib/etcd/member"), "the barrier of an earlier restore"},
		"a manifest":        {with("/etc/kubernetes/manifests/etcd.yaml"), "it already has "},
		"a worker":          {with("/etc/kubernetes/kubelet.conf"), "it already has "},
		"kube-vip":          {with("/etc/kubernetes/manifests/kube-vip.yaml"), ""},
		"data":              {with("/var/lib/etcd/member/snap/db"), "it already has "},
		"no key":            {func(t *testing.T, w *world) { kit.Must(t, os.Remove(filepath.Join(w.plan.PKI, "etcd/ca.key"))) }, " lacks etcd/ca.key"},
		"a key of another": {func(t *testing.T, w *world) {
			other := t.TempDir()
			writePKI(t, other)
			text, err := os.ReadFile(filepath.Join(other, "ca.key"))
			kit.Must(t, err)
			write(t, filepath.Join(w.plan.PKI, "ca.key"), string(text))
		}, "ca.crt and ca.key in "},
		"another sa.pub": {func(t *testing.T, w *world) {
			other := t.TempDir()
			writePKI(t, other)
			text, err := os.ReadFile(filepath.Join(other, "sa.pub"))
			kit.Must(t, err)
			write(t, filepath.Join(w.plan.PKI, "sa.pub"), string(text))
		}, "the keys do not match"},
		"the CA of another cluster": {func(t *testing.T, w *world) {
			other := t.TempDir()
			writePKI(t, other)
			text, err := os.ReadFile(filepath.Join(other, "ca.crt"))
			kit.Must(t, err)
			w.plan.root = string(text)
		}, "belongs to another cluster than the snapshot"},
		"no keys for encryption": {func(t *testing.T, w *world) { kit.Must(t, os.Remove(w.host.Path("/etc/keys.yaml"))) }, "files that are missing"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "old.example.com:6443")
			kit.Must(t, w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot}))
			tc.change(t, w)
			var err error
			w.plan.Files, err = filesIn(w.plan.PKI, "cp1")
			kit.Must(t, err)
			err = errors.Join(w.plan.isFree(w.host), w.plan.hasFiles(w.host))
			if tc.want == "" {
				kit.Must(t, err)
			} else if !errors.Is(err, ErrMachine) || !strings.Contains(err.Error(), tc.want) || hint.Of(err) == "" {
				t.Errorf("got %v", err)
			}
		})
	}
}

// TestDecode decodes a plan, and refuses other files.
func TestDecode(t *testing.T) {
	t.Parallel()
	p := &Plan{APIVersion: APIVersion, Kind: Kind, ID: "20261126T120000Z-4f2a", DataDir: "/var/lib/etcd", Files: []File{{"/etc/kubernetes/pki/ca.crt", "/root/pki/ca.crt"}}}
	text, err := p.Encode()
	kit.Must(t, err)
	if _, err := Decode(text); err != nil {
		t.Error(err)
	}
	for _, change := range [][2]string{{Kind, "NodePlan"}, {"4f2a", "../.."}, {"/var/lib/etcd", "etcd"}, {`"member"`, `"later"`}} {
		if _, err := Decode([]byte(strings.Replace(string(text), change[0], change[1], 1))); !errors.Is(err, ErrPlan) {
			t.Errorf("%s: %v", change[1], err)
		}
	}
}

// TestFailed finds the failed checks in kubeadm's output.
func TestFailed(t *testing.T) {
	t.Parallel()
	output := kubeadm.FailureReason(`W1221 22:15:01.1 1 version.go:109] could not fetch a version
	[WARNING Swap]: swap is on
[preflight] Some fatal errors occurred:
	[ERROR Port-10250]: Port 10250 is in use
	[ERROR Num]: the number of CPUs is 1
[preflight] If you know what you are doing, you can make a check non-fatal
To see the stack trace of this error execute with --v=5 or higher`)
	checks, why := failed(errors.New(output))
	if !slices.Equal(checks, []string{"Port-10250", "Num"}) || why != "Port 10250 is in use; the number of CPUs is 1" {
		t.Errorf("%q, %q", checks, why)
	}
}

// A rebuild is refused until the machine or the backup has the file that a flag names.
func TestNamedFileIsMissing(t *testing.T) {
	t.Parallel()
	const policy = pkiDir + "/apiserver-audit.yaml"
	for _, args := range []string{"[{name: audit-policy-file, value: %s}]", "{audit-policy-file: %s}"} {
		w := newWorld(t, "api:6443")
		writePKI(t, w.host.PKI(""))
		w.plan.Config = "kind: ClusterConfiguration\napiServer:\n  extraArgs: " + fmt.Sprintf(args, policy)
		if err := w.plan.hasFiles(w.host); !errors.Is(err, ErrMachine) || !strings.Contains(err.Error(), policy) {
			t.Errorf("got %v", err)
		}
		write(t, w.host.Path(policy), "")
		kit.Must(t, w.plan.hasFiles(w.host))
	}
}

func TestIgnoreAll(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{{"all"}, {"Swap", "All"}} {
		if got := (&Plan{IgnoreErrs: names}).ignored(); got != "--ignore-preflight-errors=all" {
			t.Errorf("%q: %s", names, got)
		}
	}
}
