//go:build linux

package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const (
	manifests = "test/tools/kubeadm/testdata/plain/manifests"
	runs      = "test/compat/testdata/runs"
	runID     = "20261220T081328Z-alynv4" // a complete restore in runs
)

// programs contains the file names of the programs, by the first word of a row.
var programs = map[string]string{"x": "etcdctl-snapshot-x", "k": "kubectl-etcd_restore"}

// node is a directory with the files of a control-plane node, and its etcd. It is the root directory of the commands.
type node struct {
	t      etcdtest.T
	root   string
	member *etcdtest.Member
	words  *strings.Replacer // replaces the placeholders in a row
}

// newNode creates a node whose data and number of finished runs are proportional to scale, and starts its etcd.
func newNode(t etcdtest.T, scale int, builds []string) *node {
	n := &node{t: t, root: t.TempDir()}
	for _, dir := range []string{"/proc", "/tmp", "/root", "/etc/kubernetes/pki/etcd"} {
		must(t, os.MkdirAll(n.path(dir), 0o700))
	}
	n.write("/dev/null", "")
	for build, dir := range builds {
		must(t, os.CopyFS(n.path(fmt.Sprint("/bin/", build)), os.DirFS(dir)))
	}
	n.write("/bin/etcd", n.read(etcdtest.Binary(t, etcdtest.V37, "etcd")))
	must(t, os.Chmod(n.path("/bin/etcd"), 0o700))
	for i := range scale {
		name := runID[:len(runID)-1] + fmt.Sprint((4+i)%10)
		must(t, os.CopyFS(n.path("/var/lib/etcd-restore/"+name), os.DirFS(filepath.Join(runs, runID))))
	}

	n.execute("go", "run", "./test/bench/gen", "-keys", fmt.Sprint(1000*scale), "-bytes", fmt.Sprint(4_000_000*scale),
		"-root", "/filler", "-pods", fmt.Sprint(1000*scale), "-leased-keys", fmt.Sprint(1000*scale), "-archive", n.path("/archive"), n.path("/s.db"))
	n.startEtcd(filepath.Join(builds[0], programs["x"]))
	n.writeManifests()

	snapshot := n.read(n.path("/s.db"))
	n.write("/var/lib/etcd-restore/uploads/lent-one.db", snapshot)
	n.words = strings.NewReplacer(
		"ETCD", "--endpoints "+n.member.ClientURL+" --cacert /etc/kubernetes/pki/etcd/ca.crt"+
			" --cert /etc/kubernetes/pki/etcd/client.crt --key /etc/kubernetes/pki/etcd/client.key",
		"NOW", time.Now().Format(time.RFC3339),
		"PEER", n.member.PeerURL,
		"RUN", runID,
		"SIZE", fmt.Sprint(len(snapshot)),
		"SUM", fmt.Sprintf("%x", sha256.Sum256([]byte(snapshot))),
	)
	return n
}

// startEtcd writes the node's certificates, restores the snapshot with a program, and starts a member with that data.
func (n *node) startEtcd(program string) {
	certs := etcdtest.WriteTLS(n.t, n.path("/etc/kubernetes/pki/etcd"))
	n.write("/etc/kubernetes/pki/ca.crt", n.read(certs.CA()))
	for _, name := range []string{"etcd/healthcheck-client", "apiserver-etcd-client", "apiserver"} {
		n.write("/etc/kubernetes/pki/"+name+".crt", n.read(certs.Cert("client")))
		n.write("/etc/kubernetes/pki/"+name+".key", n.read(certs.Key("client")))
	}

	c := etcdtest.New(n.t, etcdtest.Config{Version: etcdtest.V37, TLS: certs, Fresh: "it starts with the restored snapshot"})
	m := c.Members[0]
	m.DataDir = n.path("/var/lib/etcd")
	n.execute(program, "restore", n.path("/s.db"), "--data-dir", m.DataDir, "--name", m.Name,
		"--initial-cluster", c.InitialCluster(), "--initial-advertise-peer-urls", m.PeerURL)
	m.Start(n.t)
	m.Ready(n.t)
	n.member = m
}

// writeManifests writes kubeadm's manifests with the name and the URLs of the member.
func (n *node) writeManifests() {
	own := strings.NewReplacer(
		"https://127.0.0.1:2379", n.member.ClientURL,
		"https://198.51.100.11:2379", n.member.ClientURL,
		"https://198.51.100.11:2380", n.member.PeerURL,
		"198.51.100.11", "127.0.0.1",
		"cp1", n.member.Name,
	)
	files, err := os.ReadDir(manifests)
	must(n.t, err)
	for _, file := range files {
		text := n.read(filepath.Join(manifests, file.Name()))
		n.write("/etc/kubernetes/manifests/"+file.Name(), own.Replace(text))
	}
	n.write("/var/lib/kubelet/config.yaml", "kind: KubeletConfiguration\nstaticPodPath: /etc/kubernetes/manifests\n")
}

// run runs a row with the programs of a build, in the empty directory /out. The command sees no other processes.
func (n *node) run(build int, row string) sample {
	must(n.t, os.RemoveAll(n.path("/out")))
	must(n.t, os.Mkdir(n.path("/out"), 0o700))

	words := strings.Fields(n.words.Replace(row))
	program := fmt.Sprintf("/bin/%d/%s", build, programs[words[0]])
	args := []string{"--pid", "--fork", "--kill-child", "--mount-proc", "--root", n.root, "--wd", "/out", program}
	cmd := exec.CommandContext(n.t.Context(), "unshare", append(args, words[1:]...)...)
	cmd.Env = []string{"HOME=/root", "PATH=/bin:/usr/bin", "ETCDCTL_ARCHIVE_KEY=/archive.key"}
	var stderr strings.Builder
	cmd.Stderr = &stderr

	err := cmd.Run()
	state := cmd.ProcessState
	if state == nil {
		n.t.Fatalf("%s: %v", row, err)
	}
	if err != nil {
		n.t.Logf("%s: %s", row, stderr.String())
	}
	return sample{cpu: state.UserTime() + state.SystemTime(), code: state.ExitCode()}
}

// execute runs a program outside the node.
func (n *node) execute(program string, args ...string) {
	out, err := exec.CommandContext(n.t.Context(), program, args...).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

// path returns where a path of the node is on this machine.
func (n *node) path(onNode string) string { return filepath.Join(n.root, onNode) }

// read returns the content of a file of this machine.
func (n *node) read(path string) string {
	content, err := os.ReadFile(path)
	must(n.t, err)
	return string(content)
}

func (n *node) write(onNode, content string) {
	path := n.path(onNode)
	must(n.t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(n.t, os.WriteFile(path, []byte(content), 0o600))
}
