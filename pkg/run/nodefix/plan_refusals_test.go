package nodefix

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// checkRefusal checks that an error contains a text, or that there is no error if the text is "".
func checkRefusal(t *testing.T, name string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("%s: got %v, want %q", name, err, text)
	}
}

// planOf returns the plan of an action, without the rules for all actions.
func planOf(t *testing.T, n *Node, a decision.Action) (*Plan, error) {
	t.Helper()
	row, err := rowNamed(a.Traits().Name)
	kit.Must(t, err)

	p, err := row.plan(t.Context(), n, a)
	if err == nil && !p.IsKnown() {
		t.Errorf("%+v has a plan without an effect", a)
	}
	return p, err
}

// stoppedReport returns the report of a node with intact data, whose etcd and kubelet are stopped.
func stoppedReport(t *testing.T) *topology.Report {
	t.Helper()
	return topologytest.Situation(t, 3, "cp3 stopped, cp3 no kubelet").Answers[2].Report
}

func TestCheckRefusals(t *testing.T) {
	t.Parallel()
	const events = "etcd-events.service"
	kubelet := decision.StartKubelet{}
	unchanged := func(*topology.Report) {}
	for name, tc := range map[string]struct {
		action  decision.Action
		change  func(*topology.Report)
		refusal string
	}{
		"a procedure":         {decision.Rejoin{}, unchanged, "rejoin"},
		"without root":        {kubelet, func(r *topology.Report) { r.Root = false }, "root"},
		"--force-new-cluster": {kubelet, func(r *topology.Report) { r.Etcd.ForceNewCluster = true }, safety.ErrForced.Error()},
		"another unit":        {decision.StartUnit{Unit: "etcd.service"}, unchanged, "neither a load balancer"},
		"events without data": {decision.StartUnit{Unit: events}, func(r *topology.Report) { r.Events.HasData = false }, "without its data"},
	} {
		n := &Node{Facts: &node.Facts{Runs: node.Runs{Path: t.TempDir()}}, Report: stoppedReport(t)}
		n.Report.Events = &topology.Events{Component: topology.Component{Unit: events}, HasData: true}
		kit.Must(t, n.check(kubelet))

		tc.change(n.Report)
		_, err := n.plan(t.Context(), Task{Do: tc.action})
		checkRefusal(t, name, err, tc.refusal)
	}
}

// The data stays in place if the node or the task has changed since the preview.
func TestMoveAsideRefusals(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change  func(*topology.Report, *Task)
		refusal string
	}{
		"no change":            {func(*topology.Report, *Task) {}, ""},
		"another preview":      {func(_ *topology.Report, task *Task) { task.Digest = "other" }, "preview"},
		"an assumed directory": {func(r *topology.Report, _ *Task) { r.Data.Assumed = true }, "not known"},
		"no data":              {func(r *topology.Report, _ *Task) { r.Data.Missing = true }, "no data"},
		"unreadable data":      {func(r *topology.Report, _ *Task) { r.Data.Error = "denied" }, "not known"},
		"a WAL directory":      {func(r *topology.Report, _ *Task) { r.Data.WALPath = "/wal" }, "--wal-dir"},
		"a mount point":        {func(r *topology.Report, _ *Task) { r.Data.MountPoint = true }, "mount point"},
		"etcd runs":            {func(r *topology.Report, _ *Task) { r.Data.InUse = true }, "running"},
		"the kubelet runs":     {func(r *topology.Report, _ *Task) { r.Kubelet.Running = true }, "running"},
	} {
		dir := t.TempDir()
		n := &Node{Facts: &node.Facts{Runs: node.Runs{Path: filepath.Join(dir, "runs")}}, Report: stoppedReport(t)}
		n.Report.Data.Path = filepath.Join(dir, "etcd")
		wal := datadir.WALDir(n.Report.Data.Path)
		kit.Must(t, os.MkdirAll(wal, 0o700))

		task := Task{Do: decision.MoveAside{}}
		task.Digest = n.Preview(t.Context(), task).Digest
		tc.change(n.Report, &task)
		_, err := n.Do(t.Context(), task)
		checkRefusal(t, name, err, tc.refusal)
		if _, err := os.Stat(wal); (err == nil) != (tc.refusal != "") {
			t.Errorf("%s: the WAL at its old path: %v", name, err)
		}
	}
}

// TestPlanRefusals only makes plans, for a node with a running kubelet and a new host name.
func TestPlanRefusals(t *testing.T) {
	t.Parallel()
	manifest, err := staticpod.Parse([]byte(nodetest.KubeadmManifest(t, nodesetup.EtcdComponent)))
	kit.Must(t, err)
	unchanged := func(*Node) {}
	masked := func(n *Node) { n.Report.Failure = &symptom.Failure{Kubelet: &symptom.FailedUnit{Masked: true}} }

	for _, tc := range []struct {
		action  decision.Action
		change  func(*Node)
		refusal string
	}{
		{decision.Restart{Component: "etcd"}, unchanged, ""},
		{decision.Restart{Component: "sshd"}, unchanged, "not a component"},
		{decision.RestartKubelet{}, unchanged, ""},
		{decision.RestartKubelet{}, masked, "masked"},
		{decision.SetHostname{}, unchanged, ""},
		{decision.SetHostname{}, func(n *Node) { n.Kubelet.FormerHostname = "" }, "not changed"},
		{decision.PullImage{Component: "etcd"}, unchanged, ""},
		{decision.PullImage{Component: "etcd"}, func(n *Node) { n.Etcd.Unit = "etcd.service" }, "no image"},
		{decision.EndLeftover{}, unchanged, "outside its pod"},
		{decision.ReplaceEvents{}, unchanged, "has no etcd"},
		{decision.ReplaceEvents{}, func(n *Node) { n.Events = new(node.Events) }, "has no other"},
	} {
		n := &Node{Facts: &node.Facts{Etcd: node.EtcdOf(staticpod.File{Manifest: manifest})}, Report: stoppedReport(t)}
		n.Report.Data.Path = t.TempDir()
		n.Manifests.Err = fs.ErrNotExist
		n.Kubelet.FormerHostname = "cp3"
		tc.change(n)

		_, err := planOf(t, n, tc.action)
		checkRefusal(t, tc.action.Traits().Name, err, tc.refusal)
	}
}

// A helper pod that stopped the kubelet would lose its connection.
func TestHelperPodKeepsKubelet(t *testing.T) { // not parallel: it sets a variable
	plan := func(unit string) error {
		_, err := planEtcdStop(t.Context(), &Node{Facts: &node.Facts{Etcd: node.Etcd{Unit: unit}}}, decision.StopEtcd{})
		return err
	}
	checkRefusal(t, "a static pod", plan(""), "")

	t.Setenv(disk.ViewVariable, "/")
	checkRefusal(t, "a unit, from a helper pod", plan("etcd.service"), "")
	checkRefusal(t, "a static pod, from a helper pod", plan(""), "helper pod")
}
