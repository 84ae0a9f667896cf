//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// Two of three nodes have lost their data, and no API server is ready. The cluster is restored from an old
// snapshot, or with the runbook from the data of the remaining node.
func (f *fleet) testLost(t *testing.T) {
	t.Run("from a snapshot", func(t *testing.T) {
		f.saveOver(t, f.work.SSH()...)
		f.lose(t)
		r := f.cluster(t, f.overSSH("save", f.work.Path("salvaged.db"), "-o", "json")...)
		requireJSON(t, "ClusterSnapshot", r)
		requireText(t, r.Stdout, "cp1") // the source of the snapshot
		// The restore finds the data directory in the manifest although etcd is in a crash loop.
		f.restore(t, f.work.SSH()...)
		requireJSON(t, "Check", f.cluster(t, f.overSSH("check", "-o", "json")...))
	})
	t.Run("from the survivor", func(t *testing.T) {
		f.save(t)
		f.lose(t)
		pasteSteps(t, shellOf(f.work), quorumLost, 1, 99, f.nodesVariable(), "SNAPSHOT=by-runbook.db", "OPTIONS=", "EXCLUDE=", "DESTROYED=")
		f.everyReady(t)
		f.requireEverywhere(t, after())
		f.requireMovedEverywhere(t)
		f.requireAlive(t)
	})
}

// Without a quorum, a restore stops the control plane while it writes the new data, and then all machines lose power. One command
// ends the outage. After the rollback, the survivor's etcd locks its data without answering, so recover stops it through systemd.
func TestStagingLosesPower(t *testing.T) {
	f := setUpFleet(t, lab.Options{Nodes: 3, Systemd: true})
	f.save(t)
	f.lose(t)
	f.node.Shell(t, `mount --bind /dev/null "$(command -v systemd-run)"`) // until the reboot; a job in its own unit cannot be held
	hold := f.node.HoldSSH(t, "intent:stage/data")
	p := f.start(t, f.overSSH("restore", f.work.Path(fromCP1), "--yes")...)
	hold.Wait(t)
	requireEqual(t, "manifests while the data is written", 0, len(f.node.Manifests(t)))
	f.PowerOff(t, f.Nodes()...)
	p.Kill()
	f.PowerOn(t, f.Nodes()...)

	requireCode(t, done, f.cluster(t, f.overSSH("recover", "--yes", "--accept", "other-run,unproven")...))
	f.everyReady(t)
	f.requireEverywhere(t, after())
}

// One of three nodes has lost its data, and rejoins with the runbook.
func (f *fleet) testRejoined(t *testing.T) {
	broken := f.Node(3)
	broken.SpoilData(t)
	awaitStatus(t, f.work, f.work.SSH(), "rejoin "+broken.Name)
	pasteSteps(t, shellOf(f.work), "one-member.md", 1, 99, f.nodesVariable(), "NODE="+broken.Name)
	f.everyReady(t)
	f.requireOneCluster(t)
}

// One command repairs a lost quorum, and then a lost member.
func (f *fleet) testRecovered(t *testing.T) {
	step(t, "lost quorum", func(t *testing.T) {
		f.save(t)
		f.lose(t)
		requireRecovered(t, f.cluster(t, f.overSSH("recover", "--yes", "--accept", "unproven")...))
		f.everyReady(t)
		f.requireEverywhere(t, after())
		f.requireAlive(t)
	})
	step(t, "lost member", func(t *testing.T) {
		broken := f.Node(3)
		broken.SpoilData(t)
		awaitStatus(t, f.work, f.work.SSH(), "rejoin "+broken.Name)
		requireRecovered(t, f.cluster(t, f.overSSH("recover", "--yes")...))
		f.everyReady(t)
		f.requireOneCluster(t)
	})
}

// nodesVariable returns the line with which the runbooks begin.
func (f *fleet) nodesVariable() string { return "NODES='" + strings.Join(f.work.SSH(), " ") + "'" }

// rejoinAsAdvised waits until status advises to rejoin a node, runs that command, and returns its plan.
func (s *scene) rejoinAsAdvised(t *testing.T, work *lab.Workstation, n *lab.Node) (plan string) {
	t.Helper()
	status := awaitStatus(t, work, work.SSH(), "rejoin "+n.Name)
	command := pasted(t, status, "rejoin "+n.Name)
	dryRun := work.Shell(t, command+" --dry-run")
	return planOf(t, dryRun, work.Shell(t, command+" --yes"))
}

// lose destroys the data of two nodes, and checks that status describes the problem.
func (f *fleet) lose(t *testing.T) {
	t.Helper()
	for _, n := range f.Nodes()[1:] {
		n.SpoilData(t)
	}
	f.silent(t)
	r := f.cluster(t, f.overSSH("status")...)
	t.Logf("output of status:\n%s%s", r.Stdout, r.Stderr)
	if !strings.Contains(r.Stdout, "1 of 3") || !strings.Contains(r.Stdout, "quorum") || !strings.Contains(r.Stdout, "kubectl etcd-restore") {
		t.Error("status does not describe the problem and its solution")
	}
	for line := range strings.Lines(r.Stdout) {
		if n := len([]rune(strings.TrimRight(line, "\n"))); n > 80 && !strings.Contains(line, "kubectl etcd-restore") {
			t.Errorf("a line of %d columns: %s", n, line)
		}
	}
}
