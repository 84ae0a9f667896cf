//go:build e2e

package actions

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/machinetest"
)

const plugin = "kubectl-etcd_restore"

// patience is how long a node may take to get into a state.
const patience = 75 * time.Second

//go:embed testdata/functions.sh
var functions string

// node is a node of the lab, or a machine of machinetest.
type node struct {
	run    func(t *testing.T, command ...string) lab.Result
	reboot func(t *testing.T)
	move   func(t *testing.T) // gives it another address; nil outside the lab

	setup     Setup
	clusterID string
	begun     time.Time // of the current row
}

// newNode starts a healthy node that ends with its owner. programs is a directory with the plugin and stopat.
func newNode(t *testing.T, owner etcdtest.T, setup Setup, programs string) *node {
	t.Helper()
	var n *node
	if setup == Kubeadm {
		n = newLabNode(t, owner, programs)
	} else {
		n = newEtcdHost(t, owner, setup == EventsHost, programs)
	}

	n.setup = setup
	n.must(t, "mkdir -p -m 700 /var/lib/etcd-restore; await etcdctl put /kept value; await healthy")
	n.clusterID = n.must(t, `printf %x "$(etcdctl endpoint status -w fields | sed -n 's/"ClusterID" : //p')"`)
	return n
}

func newLabNode(t *testing.T, owner etcdtest.T, programs string) *node {
	t.Helper()
	installed := map[string]string{plugin: filepath.Join(programs, plugin), lab.Stopat: filepath.Join(programs, lab.Stopat)}
	// An elected leader exits while etcd or the API server is down, which would look like an effect of the action.
	cluster := lab.Up(owner, lab.Options{Systemd: true, Unelected: true, Programs: installed})
	cluster.Host(t, 5*time.Minute, `"$0" registry start`)

	cp1 := cluster.Node(1)
	address := 200
	n := &node{
		run: func(t *testing.T, command ...string) lab.Result { return cp1.Run(t, command...) },
		reboot: func(t *testing.T) {
			cp1.PowerOff(t)
			cp1.PowerOn(t)
		},
		move: func(t *testing.T) {
			address++
			cp1.Move(t, address)
		},
	}
	n.must(t, testdata(t, "kubeadm.sh"))
	return n
}

func newEtcdHost(t *testing.T, owner etcdtest.T, withEvents bool, programs string) *node {
	t.Helper()
	size := 1
	if withEvents {
		size = 3
	}
	machines := machinetest.New(owner, size, owner.TempDir()).Machines
	cp1 := machines[0]
	kit.Must(t, os.CopyFS(filepath.Join(cp1.Disk, "root/bin"), os.DirFS(programs)))
	cp1.InstallEtcd()
	cp1.StartEtcd()

	n := nodeOf(cp1)
	n.must(t, testdata(t, "etcdhost.sh"))
	if withEvents {
		for _, m := range machines {
			nodeOf(m).must(t, testdata(t, "events.sh"))
		}
		n.must(t, "await events cp1 put /registry/events/kept value")
	}
	return n
}

func nodeOf(m *machinetest.Machine) *node {
	run := func(t *testing.T, command ...string) lab.Result {
		var stdout, stderr bytes.Buffer
		cmd := m.Command(append([]string{"sh", "-c", `HOME=/root PATH=/root/bin:$PATH timeout 5m "$@"`, "sh"}, command...)...)
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		begun := time.Now()
		if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
			t.Fatal(err)
		}
		return lab.Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: cmd.ProcessState.ExitCode(), Took: time.Since(begun)}
	}
	reboot := func(*testing.T) {
		m.PowerOff()
		m.PowerOn()
	}
	return &node{run: run, reboot: reboot}
}

func testdata(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	kit.Must(t, err)
	return string(text)
}

// clock returns the time since the row has begun, for the log.
func (n *node) clock() string { return fmt.Sprintf("[%3.0f s]", time.Since(n.begun).Seconds()) }

// script runs a script with the functions of the table. The result has its trace.
func (n *node) script(t *testing.T, script string) lab.Result {
	t.Helper()
	return n.run(t, "bash", "-euc", functions+"set -x\n"+script)
}

// must runs a script that has to succeed, and returns its output.
func (n *node) must(t *testing.T, script string) string {
	t.Helper()
	result := n.script(t, script)
	if result.Code != 0 {
		t.Fatalf("%s\n%v", script, failure(result))
	}
	return result.Stdout
}

// await repeats a script until it succeeds.
func (n *node) await(t *testing.T, script string) {
	t.Helper()
	err := lab.Eventually(t.Context(), patience, func(context.Context) error {
		if result := n.script(t, script); result.Code != 0 {
			return failure(result)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%s %s\n%v\n%s", n.clock(), script, err, n.script(t, "ps -e -o pid,stat,etimes,comm; crictl ps -a").Stdout)
	}
}

// expand returns a text after the node's shell has expanded it.
func (n *node) expand(t *testing.T, text string) string {
	t.Helper()
	if !strings.Contains(text, "$") {
		return text
	}
	return n.must(t, `printf %s "`+strings.ReplaceAll(text, `"`, `\"`)+`"`)
}

// failure returns the end of the trace of a script.
func failure(r lab.Result) error {
	lines := strings.Split(r.Stderr, "\n")
	return fmt.Errorf("exit code %d after:\n%s", r.Code, strings.Join(lines[max(0, len(lines)-15):], "\n"))
}
