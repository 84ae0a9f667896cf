package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/node"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// realNode is a node with an unfinished run. Its jobs are real commands, which end when they know the settings
// for their work. Then the node reports that the run was rolled back.
type realNode struct {
	runs string // directory of the runs
	plan string // file with the plan of the run

	args []string // of the job
	used settings.Settings
	left chan struct{} // closed when the job has ended
	once sync.Once
}

func newRealNode(t *testing.T, plan []byte, committed bool) *realNode {
	t.Helper()
	need.Linux(t)
	w := &realNode{runs: filepath.Join(t.TempDir(), "runs"), left: make(chan struct{})}
	folder, err := journal.Open(w.runs, journal.Options{})
	kit.Must(t, err)
	defer folder.Close()
	run, err := folder.Create(plan)
	kit.Must(t, err)
	defer run.Close()
	kit.Must(t, run.Intent("stage")) // otherwise a rollback has nothing to do
	if committed {
		kit.Must(t, run.Commit())
	}
	w.plan = filepath.Join(w.runs, run.Name, "plan.json")
	return w
}

func (w *realNode) Name() string { return "cp1" }

func (w *realNode) Close() error { return nil }

func (w *realNode) Leave(ctx context.Context, j transport.Job) error {
	var err error
	w.once.Do(func() {
		defer close(w.left)
		w.args = j.Args
		known := errors.New("the settings are known")
		ctx = context.WithValue(ctx, settings.TraceKey{}, func(s settings.Settings) error {
			w.used = s
			return known
		})
		if err = w.command(ctx, io.Discard, j.Args); errors.Is(err, known) {
			err = nil
		}
	})
	return err
}

// command runs a command of this program.
func (w *realNode) command(ctx context.Context, out io.Writer, args []string) error {
	opts := cli.NewOptions()
	streams := cli.Streams{Out: out, ErrOut: io.Discard}
	root := &cobra.Command{SilenceErrors: true, SilenceUsage: true}
	opts.AddFlags(root.PersistentFlags())
	root.AddCommand(node.NewCmdNode(streams, opts))
	root.SetArgs(append(slices.Clone(args), "--state-dir", w.runs))
	return root.ExecuteContext(ctx)
}

func (w *realNode) Run(ctx context.Context, c transport.Command) error {
	switch fleettest.Words(c.Args)[1] {
	case "runs":
		return w.command(ctx, c.Stdout, c.Args)
	case "check":
		return json.NewEncoder(c.Stdout).Encode(proof.Facts{Node: w.Name(), Open: []string{"a run"}})
	case "receive":
		return json.NewEncoder(c.Stdout).Encode(transport.Arrived{Path: w.plan, Complete: true})
	case "follow":
		select {
		case <-w.left:
		case <-ctx.Done():
			return ctx.Err()
		}
		return json.NewEncoder(c.Stdout).Encode(nodeapi.Line{State: &nodeapi.Run{State: string(journal.RolledBack), RunPlan: &nodeapi.RunPlan{}}})
	}
	_, err := io.WriteString(c.Stdout, "{}")
	return err
}

// TestSettingsArrive checks that the value of each flag for a setting gets to the work on a node.
func TestSettingsArrive(t *testing.T) {
	t.Parallel()
	const id = "20261126T120000Z-4f2a"
	encoded := func(p interface{ Encode() ([]byte, error) }) []byte {
		text, err := p.Encode()
		kit.Must(t, err)
		return text
	}
	d := noderestore.Decision{ID: id, Token: "token-4f2a", InitialCluster: "cp1=https://10.0.0.1:2380"}
	cluster, err := d.Cluster()
	kit.Must(t, err)
	d.ClusterID = fmt.Sprintf("%x", cluster.ID)
	nodePlan := noderestore.NewPlan(d, time.Now())
	nodePlan.Node = noderun.Part{Member: "cp1", Mode: noderun.ModeManifest, OldData: "/nonexistent/old", NewData: "/nonexistent/new"}
	rejoin := &noderejoin.Plan{
		APIVersion: noderejoin.APIVersion, Kind: noderejoin.Kind, ID: id, ClusterID: "c1", Endpoints: []string{"https://10.0.0.2:2379"}, PeerURLs: []string{"https://10.0.0.1:2380"},
		Node: nodePlan.Node,
	}
	rebuild := &noderebuild.Plan{APIVersion: noderebuild.APIVersion, Kind: noderebuild.Kind, ID: id, Member: "cp1", DataDir: "/nonexistent"}

	path := filepath.Join(t.TempDir(), "s.db")
	kit.Must(t, fixture.Write(path, fixture.Options{Keys: 10, Bytes: 1 << 16}))
	source := openSource(t, path)

	options := func() *cli.ClusterOptions {
		o, _ := saver(t, "")
		return &o.ClusterOptions
	}
	resume := func() *ResumeOptions { return &ResumeOptions{ClusterOptions: *options()} }
	run := newRunOptions(options().Streams, options().Options)
	resumed, rolledBack, rebuilt, rejoined := resume(), resume(), resume(), &RejoinOptions{ClusterOptions: options()}
	for name, tc := range map[string]struct {
		set       *settings.Settings
		flags     interface{ AddFlags(*pflag.FlagSet) }
		plan      []byte
		committed bool
		do        func(context.Context, *realNode) error
	}{
		"run": {&run.Settings, run, encoded(nodePlan), false, func(ctx context.Context, w *realNode) error {
			plan := &clusterrestore.Plan{APIVersion: clusterrestore.APIVersion, Kind: clusterrestore.Kind, Decision: d, Nodes: map[string]noderun.Part{"cp1": nodePlan.Node}}
			plan.Members = clusterrestore.Nodes{"cp1": w}
			plan.Request.Source = source
			_, err := (&plannedRestore{Plan: plan, Plane: new(topology.ControlPlane), cluster: &run.ClusterOptions, fleet: fleettest.New(w)}).run(ctx, run.Settings, nil)
			return err
		}},
		"resume": {&resumed.Settings, resumed, encoded(nodePlan), true, func(ctx context.Context, w *realNode) error {
			return resumed.workOn(ctx, fleettest.New(w), "", resuming())
		}},
		"rollback": {&rolledBack.Settings, rolledBack, encoded(nodePlan), false, func(ctx context.Context, w *realNode) error {
			return rolledBack.workOn(ctx, fleettest.New(w), "", rollingBack())
		}},
		"resume of a rebuild": {&rebuilt.Settings, rebuilt, encoded(rebuild), false, func(ctx context.Context, w *realNode) error {
			return rebuilt.workOn(ctx, fleettest.New(w), "", resuming())
		}},
		"rejoin": {&rejoined.Settings, rejoined, encoded(rejoin), false, func(ctx context.Context, w *realNode) error {
			return rejoined.rejoin(ctx, fleettest.New(w), "cp1")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fs := pflag.NewFlagSet("", pflag.ContinueOnError)
			tc.flags.AddFlags(fs)
			given := map[string]string{
				"watch-timeout": "1h", "serve-timeout": "2h", "meet-timeout": "3h", "straggler-timeout": "4h", "sync-timeout": "5h", "hold": "6h",
				"no-rollback": "true", "grace-period": "0", // the node must not take 0 for its default
			}
			for flag, value := range given {
				if fs.Lookup(flag) == nil {
					continue
				}
				before := *tc.set
				kit.Must(t, fs.Set(flag, value))
				if *tc.set == before {
					t.Errorf("--%s changes no setting", flag)
				}
			}
			w := newRealNode(t, tc.plan, tc.committed)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute) // without a job, the node never reports an end
			defer cancel()
			err := tc.do(ctx, w)
			t.Logf("%v: %q", err, w.args)
			if w.used != *tc.set {
				t.Errorf("the node uses %+v, not %+v", w.used, *tc.set)
			}
		})
	}
}

// The default grace period is distinguished from the same value on the command line.
func TestChosenGrace(t *testing.T) {
	t.Parallel()
	for _, given := range [][]string{nil, {"--grace-period=1s"}, {"--grace-period=2s"}} {
		var s settings.Settings
		fs := pflag.NewFlagSet("", pflag.ContinueOnError)
		cli.RestoreFlags.Add(fs, &s)
		kit.Must(t, fs.Parse(given))
		if s.GraceChosen != (given != nil) {
			t.Errorf("%q: got %+v", given, s)
		}
	}
}
