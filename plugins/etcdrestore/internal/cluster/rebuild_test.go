package cluster

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestRebuiltBefore checks that a rebuild without any work does not report a running cluster.
func TestRebuiltBefore(t *testing.T) {
	t.Parallel()
	for _, idle := range []bool{true, false} {
		c := clusterRebuild{idle: idle, options: &RebuildOptions{ClusterOptions: &cli.ClusterOptions{Options: cli.NewOptions()}}}
		if served := strings.Contains(c.Words(), "is running again"); served == idle || !strings.Contains(c.Words(), " status") {
			t.Errorf("idle %t:\n%s", idle, c.Words())
		}
	}
}

// TestRebuiltNextSteps checks that the suggested commands connect to the new machines, and not to the stored hosts.
func TestRebuiltNextSteps(t *testing.T) {
	t.Parallel()
	o := &cli.ClusterOptions{Options: cli.NewOptions(), SSH: []string{"root@new1", "root@new2"}, SSHConfig: "config"}
	o.Program = "k"
	text := clusterRebuild{options: &RebuildOptions{ClusterOptions: o}, begun: &noderebuild.Plan{Archive: "s3://backups/prod"}}.Words()
	const flags = " --ssh root@new1,root@new2 --ssh-config config\n"
	for _, want := range []string{"/etc/kubernetes/admin.conf", "k archive install s3://backups/prod" + flags, "k hosts" + flags, "k ready\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}

// TestLeftToNode checks that the next machine starts as soon as the current one only waits for its
// pods. A later call shows only the other steps.
func TestLeftToNode(t *testing.T) {
	t.Parallel()
	var lines, shown strings.Builder
	for i, r := range []journal.Record{
		{Event: journal.Intent, Step: "join/kubeadm"},
		{Event: journal.Done, Step: "join/kubeadm"},
		{Event: journal.Intent, Step: "join/" + noderebuild.LastStep},
		{Event: journal.Done, Step: "join/" + noderebuild.LastStep},
	} {
		r.Seq = i + 1
		kit.Must(t, json.NewEncoder(&lines).Encode(nodeapi.Line{Record: &r}))
	}
	kit.Must(t, json.NewEncoder(&lines).Encode(nodeapi.Line{State: &nodeapi.Run{State: string(journal.Complete), RunPlan: &nodeapi.RunPlan{}}}))
	o := &cli.ClusterOptions{Options: cli.NewOptions(), Streams: cli.Streams{ErrOut: &shown}}
	f := fleet.Solo{Fleet: cli.Fleet(o, nil), Until: noderebuild.LastStep, Node: &fleettest.Node{Host: "cp2", Answer: func([]string) (any, error) { return lines.String(), nil }}}
	if end, err := f.Follow(t.Context()); end != nil || err != nil || shown.String() != "done      join/kubeadm\n" {
		t.Errorf("%+v, %v, after\n%s", end, err, &shown)
	}
	f.Until = ""
	if end, err := f.Follow(t.Context()); end == nil || err != nil || shown.String() != "done      join/kubeadm\ndone      join/node\n" {
		t.Errorf("%+v, %v, after\n%s", end, err, &shown)
	}
}
