//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/e2e/large"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestSize runs commands in a cluster of two sizes, and limits how their cost grows. A worker and its pods take about 130 kB in
// etcd, and a Node about 6 kB. test/bench/size measures all commands at the real sizes.
func TestSize(t *testing.T) {
	t.Parallel()
	takeRoom(t, lab.Options{})
	c := large.Up(t, programs())
	const few, many = 20, 120
	commands := []struct {
		line      string
		code      int
		perWorker int64 // bytes
		requests  int64 // that the large cluster may add
		has       string
	}{
		{"status SSH", 0, 1400, 0, "6 workers in all are not ready"},
		{"status", 0, 4000, 100, "the check Nodes fails"}, // it waits for its pod
		{"check SSH", 4, 1000, 0, "6 workers in all are not ready"},
		{"plan s.db SSH", 0, 1000, 0, "the whole namespace payroll"},
		{"plan cp1:/root/s.db SSH", 0, 100, 0, "Restored: 522 pods, 6 nodes"},
		{"diff s.db --live -n default", 0, 10, 0, "+ configmaps/default/deleted"},
		{"diff s.db --live daemonsets", 0, 10, 0, "+ daemonsets.apps/team-9/app27"},
		{"diff s.db --live pods", 0, 400_000, 170, "-o name lists all"},
		{"diff s.db -n default ETCD", 0, 300, 0, "+ configmaps/default/deleted"},
		{"undo s.db cm/deleted -n default --yes", 0, 10, 0, "deleted"},
	}
	c.Measure("status SSH") // copies the program to the node
	costs := map[int][]large.Cost{}
	for _, workers := range []int{few, many} {
		c.Grow(workers)
		c.Node.Snapshot(t, "/root/s.db")
		c.Work.Copy(t, c.Node, "/root/s.db", "s.db")
		c.Change()
		c.DeleteConfigMap()
		for _, command := range commands {
			cost := c.Measure(command.line)
			for again := 0; again < 5 && strings.Contains(cost.Stdout, "did not answer within"); again++ { // status does not wait for a busy API server
				cost = c.Measure(command.line)
			}
			costs[workers] = append(costs[workers], cost)
		}
	}
	for i, command := range commands {
		a, b := costs[few][i], costs[many][i]
		growth := fmt.Sprintf("%s: %d to %d requests, %d to %d bytes, %d to %d MiB, %d to %d lines",
			command.line, a.Requests, b.Requests, a.Bytes, b.Bytes, a.Memory>>20, b.Memory>>20, a.Lines, b.Lines)
		if t.Log(growth); b.Requests > a.Requests+command.requests || b.Bytes > a.Bytes+command.perWorker*(many-few) || b.Memory > 256<<20 || b.Lines > 80 {
			t.Errorf("the cost grows too fast: %s", growth)
		}
		if b.Code != command.code || !strings.Contains(unwrapped(b.Stdout), command.has) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", command.line, b.Code, command.code, command.has, b.Stdout, b.Stderr)
		}
	}

	// No worker returns after the restore, and the old data shows why.
	restored := c.Measure("restore s.db --yes SSH")
	requireCode(t, done, restored.Result)
	requireText(t, restored.Stdout, "already off or not ready before: "+large.Worker(1), "if the machines are gone: "+large.Worker(0))
	checked := c.Measure("check --wait 4s -o json SSH")
	var report proof.Report
	kit.Must(t, json.Unmarshal([]byte(checked.Stdout), &report))
	if checked.Code == 0 || checked.Hashes != 1 || len(report.NodeProblems) != many {
		t.Errorf("check: exit code %d, %d hashes, %d problems", checked.Code, checked.Hashes, len(report.NodeProblems))
	}
}
