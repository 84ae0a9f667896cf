package cluster

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestRejoinFollow checks that a run is followed after a lost connection, and that its result is
// reported.
func TestRejoinFollow(t *testing.T) {
	t.Parallel()
	first := `{"record":{"seq":1,"event":"created"}}` + "\n" + `{"record":{"seq":2,"event":"intent","step":"join/etcd"}}` + "\n"
	for state, want := range map[string]error{"complete": nil, "rolled back": workflow.ErrRolledBack, "unfinished": workflow.ErrStuck} {
		var out, progress strings.Builder
		o := &RejoinOptions{ClusterOptions: &cli.ClusterOptions{Options: cli.NewOptions()}}
		o.Streams.Out, o.Streams.ErrOut = &out, &progress
		asked := 0
		n := &fleettest.Node{Host: "cp3", Answer: func([]string) (any, error) {
			if asked++; asked == 1 {
				return nil, transport.ErrConnection
			}
			return first + `{"record":{"seq":3,"event":"done","step":"join/etcd"}}` + "\n" +
				`{"state":{"name":"r","state":"` + state + `","kind":"RejoinPlan","decisionID":"d","member":"cp3","clusterID":"c1","oldDataDir":"/old","newDataDir":"/new"}}` + "\n", nil
		}}
		end, err := (&fleet.Solo{Fleet: cli.Fleet(o.ClusterOptions, nil), Node: n, ID: "d", Reconnect: time.Minute}).Follow(t.Context())
		kit.Must(t, err)
		result, err := finishRejoin(o.ClusterOptions, n, end, false)
		if err := result.print(o.ClusterOptions, err); !errors.Is(err, want) || want == nil && err != nil {
			t.Errorf("%s: %v", state, err)
		}
		if asked != 2 || strings.Count(progress.String(), "join/etcd") != 1 {
			t.Errorf("%s: asked %d times: %s", state, asked, progress.String())
		}
		if want == nil && !strings.Contains(out.String(), "/new") {
			t.Errorf("%s", out.String())
		}
	}
}

// TestRejoinDryRun checks that a dry run does not resume an unfinished rejoin.
func TestRejoinDryRun(t *testing.T) {
	t.Parallel()
	n := &fleettest.Node{Host: "cp3", Answer: func(args []string) (any, error) {
		if args[1] == "check" {
			return proof.Facts{Node: "cp3", Open: []string{"r"}}, nil
		}
		run := nodeapi.Run{Name: "r", State: "unfinished", RunPlan: &nodeapi.RunPlan{Kind: noderejoin.Kind}}
		if args[1] == "follow" {
			return nodeapi.Line{State: &run}, nil
		}
		return nodeapi.RunList{Items: []nodeapi.Run{run}}, nil
	}}
	o := &RejoinOptions{ClusterOptions: &cli.ClusterOptions{Options: cli.NewOptions(), Streams: cli.Streams{ErrOut: io.Discard}}, DryRun: true}
	if err := o.rejoin(t.Context(), fleettest.New(n), "cp3"); !errors.Is(err, journal.ErrUnfinished) || len(n.Jobs) > 0 {
		t.Errorf("got the error %v and the jobs %v, want ErrUnfinished and no job", err, n.Jobs)
	}
}
