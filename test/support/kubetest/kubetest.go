// Package kubetest runs a real API server and the real controllers on the loopback interface, without nodes. The
// programs are those that test/lab/lab build has built.
package kubetest

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// Cluster is a control plane without a scheduler.
type Cluster struct {
	Etcd       *etcdtest.Cluster
	Kubeconfig string
	Config     *rest.Config
	Dynamic    dynamic.Interface
	Discovery  discovery.DiscoveryInterface

	dir string
}

// Start starts etcd and an API server with additional flags. The API server does not compact etcd's history.
func Start(t etcdtest.T, flags ...string) *Cluster {
	t.Helper()
	c := &Cluster{Etcd: etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37}), dir: t.TempDir()}
	c.Etcd.Start(t)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	accounts := c.Write(t, "sa.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	port := etcdtest.Port(t)
	c.start(t, "kube-apiserver", append([]string{
		"--etcd-servers=" + c.Etcd.Endpoints()[0], "--etcd-compaction-interval=0", fmt.Sprint("--secure-port=", port),
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--cert-dir=" + c.dir,
		"--token-auth-file=" + c.Write(t, "tokens", "admin,admin,1,system:masters\n"), "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/16",
		"--service-account-issuer=https://127.0.0.1", "--service-account-key-file=" + accounts, "--service-account-signing-key-file=" + accounts,
	}, flags...)...)
	c.Kubeconfig = c.writeKubeconfig(t, fmt.Sprint("https://127.0.0.1:", port))
	c.Config, err = clientcmd.BuildConfigFromFlags("", c.Kubeconfig)
	must(t, err)
	c.Config.QPS, c.Config.WarningHandler = -1, rest.NoWarnings{}
	c.Dynamic, c.Discovery = dynamic.NewForConfigOrDie(c.Config), discovery.NewDiscoveryClientForConfigOrDie(c.Config)
	Await(t, func() error { return c.Discovery.RESTClient().Get().AbsPath("/readyz").Do(t.Context()).Error() })
	return c
}

// StartControllers starts kube-controller-manager.
func (c *Cluster) StartControllers(t etcdtest.T) {
	t.Helper()
	c.start(t, "kube-controller-manager", "--kubeconfig="+c.Kubeconfig, "--secure-port=0", "--leader-elect=false", "--kube-api-qps=500", "--kube-api-burst=500",
		"--service-account-private-key-file="+filepath.Join(c.dir, "sa.key"), "--pvclaimbinder-sync-period=2s",
		"--controllers=*,-disruption") // it would write PodDisruptionBudgets again in a new version
}

func (c *Cluster) start(t etcdtest.T, name string, args ...string) {
	t.Helper()
	log, err := os.Create(filepath.Join(c.dir, name+".log"))
	must(t, err)
	defer log.Close()
	cmd := exec.Command(Program(t, name), args...)
	cmd.Stdout, cmd.Stderr = log, log
	etcdtest.Background(t, cmd)
	t.Cleanup(func() {
		if text, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("the end of %s: %s", log.Name(), text[max(0, len(text)-1000):])
		}
	})
}

// Program returns the path of a program of Kubernetes, or of helm.
func Program(t etcdtest.T, name string) string {
	t.Helper()
	cache, err := etcdtest.CacheDir()
	must(t, err)
	built, err := filepath.Glob(filepath.Join(cache, "lab", "*[0-9a-f]", name))
	must(t, err)
	need.That(t, len(built) > 0, "Kubernetes (make needs-lab)")
	return built[len(built)-1]
}

// Write writes a file that exists as long as the cluster, and returns its path.
func (c *Cluster) Write(t etcdtest.T, name, text string) string {
	t.Helper()
	path := filepath.Join(c.dir, name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (c *Cluster) writeKubeconfig(t etcdtest.T, server string) string {
	t.Helper()
	return c.Write(t, "kubeconfig-"+server[strings.LastIndex(server, ":")+1:], fmt.Sprintf(`---
{apiVersion: v1, kind: Config, current-context: test,
  clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}], users: [{name: test, user: {token: admin}}],
  contexts: [{name: test, context: {cluster: test, user: test}}]}`, server))
}

// Result is the result of a program.
type Result struct {
	Stdout, Stderr string
	Code           int
}

func (r Result) String() string { return fmt.Sprintf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr) }

// Run runs a program with the cluster's kubeconfig. The program is a path, or a name for Program.
func (c *Cluster) Run(t etcdtest.T, input, program string, args ...string) Result {
	t.Helper()
	if !filepath.IsAbs(program) {
		program = Program(t, program)
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = []string{"HOME=" + c.dir, "KUBECONFIG=" + c.Kubeconfig, "PATH=" + os.Getenv("PATH")}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return Result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// Must is like Run, for a program that must succeed. It returns the standard output.
func (c *Cluster) Must(t etcdtest.T, input, program string, args ...string) string {
	t.Helper()
	r := c.Run(t, input, program, args...)
	if r.Code != 0 {
		t.Fatalf("%s %q: %s", program, args, r)
	}
	return r.Stdout
}

// Snapshot saves etcd's database with its history, and returns the file.
func (c *Cluster) Snapshot(t etcdtest.T) string {
	t.Helper()
	stream, err := c.Etcd.Client(t).Snapshot(t.Context())
	must(t, err)
	defer stream.Close()
	file, err := os.Create(filepath.Join(t.TempDir(), "snapshot.db"))
	must(t, err)
	_, err = io.Copy(file, stream)
	must(t, err)
	must(t, file.Close())
	return file.Name()
}

// Await waits until check returns nil.
func Await(t etcdtest.T, check func() error) {
	t.Helper()
	for end := time.Now().Add(4 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("waited in vain: %v", err)
		}
	}
}

func must(t etcdtest.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}
