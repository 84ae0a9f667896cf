//go:build e2e

package e2e

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestRecoverWithSteps has the outages of three nodes for which recover needs the user. Those in etcd's data are in test/e2e/outage.
func TestRecoverWithSteps(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3, Systemd: true})
	s.informer.Close() // a restore by hand lets the revision go back
	r := &reader{scene: s, work: s.Workstation(t, programs()), off: map[string]bool{}}
	cp2, cp3 := s.Node(2), s.Node(3)
	kit.Must(t, s.objects.Set(t.Context(), "kept", lastValue))

	step(t, "partition", func(t *testing.T) {
		cp2.Cut(t)
		cp3.Cut(t)
		r.awaitDiagnosis(t, "cannot connect to the running etcd")
		cp2.Heal(t)
		cp3.Heal(t)
		r.requireNothingLeft(t)
	})
	step(t, "certificates copied and kubelets off", func(t *testing.T) {
		for _, n := range []*lab.Node{cp2, cp3} {
			for _, name := range []string{"peer.crt", "peer.key", "server.crt", "server.key"} {
				n.Write(t, pki+"/etcd/"+name, s.node.Read(t, pki+"/etcd/"+name), 0o600)
			}
			n.Shell(t, `systemctl stop kubelet; crictl stop -t 0 $(crictl ps -q --name '^etcd$')`)
		}
		requireRecovered(t, r.act(t, acceptActions))
		r.requireNothingLeft(t)
	})
	step(t, "each node restored without flags", func(t *testing.T) {
		for _, n := range s.Nodes() {
			n.Snapshot(t, snapshot)
		}
		for _, n := range s.Nodes() {
			n.StopControlPlane(t)
			n.Shell(t, `mv /var/lib/etcd /var/lib/etcd.bak; etcdutl snapshot restore "$1" --data-dir /var/lib/etcd`, snapshot)
			n.StartControlPlane(t)
		}
		r.awaitDiagnosis(t, "serve different data than")
		requireRecovered(t, r.act(t, acceptActions+",divergent"))
		r.requireNothingLeft(t)
	})
	step(t, "each node restored, then all in one step", r.testRestoreOfSplit)
	step(t, "two machines gone", func(t *testing.T) {
		r.powerOff(t, cp2, cp3)
		steps := r.awaitDiagnosis(t, "--assert-destroyed cp2,cp3")
		recovered := r.recover(t, steps[len(steps)-1])
		requireRecovered(t, recovered)
		requireText(t, s.kubectl(t, "-n", "shop", "get", "configmap", "kept", "-o", "yaml"), lastValue)
		r.requireKeptOff(t)
		requireText(t, recovered.Stdout, "restore prune ")
		r.work.Shell(t, printedPrune.FindString(recovered.Stdout))
	})
}

var (
	printedPrune   = regexp.MustCompile(`kubectl.etcd.restore prune .*`)
	printedRestore = regexp.MustCompile(`kubectl.etcd.restore restore SNAPSHOT .*`)
	startsNode     = regexp.MustCompile(`power (it |them )?on|systemctl start`)
)

// requireKeptOff checks that status does not start cp2 and cp3 after a restore without them, through helper pods or over ssh.
func (r *reader) requireKeptOff(t *testing.T) {
	t.Helper()
	r.work.Shell(t, "kubectl wait --timeout=3m --for=condition=Ready=Unknown node/cp2 node/cp3")
	for _, flags := range [][]string{nil, r.work.SSH()} {
		status := r.work.Run(t, append([]string{plugin, "status", "-o", "json"}, flags...)...).Stdout
		requireText(t, status, "cp2 and cp3 do not answer, and must not start")
		if advice := startsNode.FindString(status); advice != "" {
			t.Errorf("status %q says %q:\n%s", flags, advice, status)
		}
	}
}

// testRestoreOfSplit makes each node a cluster with a write of its own. One restore replaces them all, at a higher revision
// (I5, I6), and its rollback brings back the first one.
func (r *reader) testRestoreOfSplit(t *testing.T) {
	r.work.Must(t, append([]string{plugin, "save", "split.db"}, r.work.SSH()...)...)
	for _, n := range r.Nodes() {
		n.Snapshot(t, snapshot)
	}
	for _, n := range r.Nodes() {
		n.Shell(t, `etcdutl snapshot restore "$1" --data-dir /var/lib/etcd-by-hand`, snapshot)
		n.EditManifest(t, "etcd.yaml", func(text string) string { return hostDataPath.ReplaceAllString(text, "path: /var/lib/etcd-by-hand") })
	}
	r.awaitDiagnosis(t, "serve different data than")
	for _, n := range r.Nodes() {
		n.Shell(t, `"$@"`, lab.Etcdctl("put", "/written-on", n.Name)...)
	}
	writtenOn := func(n *lab.Node) string {
		return strings.TrimSpace(n.Run(t, lab.Etcdctl("get", "/written-on", "--print-value-only")...).Stdout)
	}

	command := printedRestore.FindString(r.awaitScreen(t, "restore a snapshot on all nodes"))
	requireText(t, command, "SNAPSHOT")
	restored := r.work.Run(t, "bash", "-c", strings.Replace(command, "SNAPSHOT", "split.db --yes", 1))
	t.Log(restored.Stderr, restored.Stdout)
	requireCode(t, done, restored)
	for _, n := range r.Nodes() {
		requireText(t, restored.Stderr, "cluster of "+n.Name+": revision")
		if got := writtenOn(n); got != "" {
			t.Errorf("%s still has the write of %s", n.Name, got)
		}
	}

	requireText(t, r.kubectl(t, "-n", "kube-system", "get", "configmap", "kubeadm-config", "-o", "yaml"), "dataDir: /var/lib/etcd-by-hand")

	back := r.work.Run(t, append([]string{plugin, "rollback", "--to-old-data", "--yes"}, r.work.SSH()...)...)
	t.Log(back.Stderr, back.Stdout)
	requireCode(t, done, back)
	requireText(t, back.Stderr, "replaced 3 clusters")
	first := regexp.MustCompile(`cluster of (cp\d): revision`).FindStringSubmatch(restored.Stderr)[1] // it had the most writes
	for _, n := range r.Nodes() {
		if got := writtenOn(n); got != first {
			t.Errorf("after the rollback, %s has the write of %q", n.Name, got)
		}
	}
	r.requireNothingLeft(t)
}

// hostDataPath matches the hostPath of etcd's data in its manifest.
var hostDataPath = regexp.MustCompile(`path: /var/lib/etcd.*`)

// TestRecoverOneNode has the outages of a single node whose cause is not lost data.
func TestRecoverOneNode(t *testing.T) {
	s := setUp(t, lab.Options{Systemd: true, Quota: 24 << 20})
	r := &reader{scene: s, work: s.Workstation(t, programs()), off: map[string]bool{}}
	kit.Must(t, s.objects.Set(t.Context(), "kept", lastValue))
	step(t, "boot", func(t *testing.T) {
		r.powerOff(t, s.node)
		r.powerOn(t, s.node.Name)
		requireCode(t, done, r.recover(t, r.recoverCommand()))
	})
	step(t, "full database", func(t *testing.T) {
		s.node.Shell(t, `while head -c 1M /dev/zero | tr '\0' x | "$@"; do :; done`, lab.Etcdctl("put", "filler")...)
		requireRecovered(t, r.recover(t, r.recoverCommand()))
	})
	for name, c := range map[string]struct{ change, undo string }{
		"directory moved":    {"mv etcd moved", "mv -T moved etcd"},
		"directory replaced": {"mv etcd moved; cp -a moved etcd", "rm -r etcd; mv moved etcd"},
		"database moved":     {"mv etcd/member/snap/db moved", "mv moved etcd/member/snap/db"},
		"WAL moved":          {"mkdir moved; mv etcd/member/wal/*.wal moved", "mv moved/* etcd/member/wal; rmdir moved"},
	} {
		step(t, name+" while etcd runs", func(t *testing.T) {
			s.node.Shell(t, "cd /var/lib; "+c.change)
			steps := r.awaitDiagnosis(t, "its etcd runs on files that are not in /var/lib/etcd")
			requireText(t, steps[0], "etcd-restore save")
			r.enterSteps(t, steps)
			s.node.Shell(t, "cd /var/lib; "+c.undo)
			r.requireNothingLeft(t)
		})
	}
	step(t, "reset without a copy of the CAs", func(t *testing.T) {
		r.work.Must(t, append([]string{plugin, "save", "night.db"}, r.work.SSH()...)...)
		s.node.Reset(t)
		r.awaitDiagnosis(t, "help control-plane-lost")
	})
}

func (r *reader) recoverCommand() string {
	return "kubectl etcd-restore recover " + strings.Join(r.work.SSH(r.hosts...), " ")
}

// awaitDiagnosis waits until a dry run of recover prints a text, and returns its steps.
func (r *reader) awaitDiagnosis(t *testing.T, text string) []string {
	t.Helper()
	_, steps, _ := strings.Cut(r.awaitScreen(t, text), "\nnext:\n")
	return strings.Split(strings.TrimSpace(steps), "\n")
}

// awaitScreen waits until a dry run of recover prints text, and returns its output.
func (r *reader) awaitScreen(t *testing.T, text string) string {
	t.Helper()
	var output string
	r.eventually(t, func(context.Context) error {
		output = r.work.Run(t, "bash", "-c", r.recoverCommand()+" --dry-run").Stdout
		if !strings.Contains(unwrapped(output), text) {
			return errors.New(output)
		}
		return nil
	})
	t.Log(output)
	return output
}

// enterSteps runs the printed steps up to the next recover.
func (r *reader) enterSteps(t *testing.T, steps []string) {
	t.Helper()
	for _, command := range steps {
		if strings.Contains(command, "etcd-restore recover") {
			return
		}
		r.enter(t, command)
	}
}

// requireNothingLeft waits until the cluster is healthy, and checks that it has the last write.
func (r *reader) requireNothingLeft(t *testing.T) {
	t.Helper()
	r.awaitDiagnosis(t, "Nothing to recover")
	requireText(t, r.work.Shell(t, "kubectl -n shop get configmap kept -o yaml").Stdout, lastValue)
}
