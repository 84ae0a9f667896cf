package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/transport/pod"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdCleanup returns the command "cleanup".
func NewCmdCleanup(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &CleanupOptions{ClusterOptions: &shared.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:         "cleanup",
		Short:       "Clean up after a crash: helper pods, static pods, uploads",
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Long: `Remove the leftovers of a crashed workstation from the control plane: helper
pods, finished static pods, and unused uploads. The records of runs and etcd's
old data are kept.

Nothing is removed while a command on another workstation is connected to the
nodes, or while a run is unfinished on any node.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Refused, exitcode.Interrupted),
		Example: `  kubectl etcd-restore cleanup

  # With the API server down
  kubectl etcd-restore cleanup --ssh root@cp1,root@cp2,root@cp3`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return command.Run(cmd, o)
		},
	}
	o.AddFlags(cmd.Flags())
	return cmd
}

// CleanupOptions contains the flags of cleanup.
type CleanupOptions struct{ *shared.ClusterOptions }

// Run removes the leftovers and reports them. If they are in use on any node, it removes nothing. After another error
// on one node, it continues with the other nodes.
func (o *CleanupOptions) Run(ctx context.Context) error {
	var removePods func() ([]helperpod.Swept, error)
	var listErr error
	if len(o.SSH) == 0 && !o.Local {
		cluster, err := o.Cluster()
		if err != nil {
			return err
		}
		removePods, listErr = cluster.SweepLater(ctx)
	}
	nodes, err := connect(ctx, o.ClusterOptions)
	if err != nil {
		return errors.Join(listErr, err)
	}
	report, err := o.clean(ctx, nodes, removePods)
	return errors.Join(listErr, err, nodes.Close(), o.PrintDone(o.Streams, "the nodes are clean", report))
}

// clean asks the nodes whether the leftovers are in use, and then removes them. removePods may be nil.
func (o *CleanupOptions) clean(ctx context.Context, nodes *shared.Nodes, removePods func() ([]helperpod.Swept, error)) (cleanupReport, error) {
	report := cleanupReport{TypeMeta: shared.Kind("Cleanup"), HelperPods: []helperpod.Swept{}, Nodes: []nodeCleanup{}}
	nodes.Release()
	checked := checkUnused(ctx, nodes.All)
	var errs []error
	if slices.ContainsFunc(checked, isRefused) {
		for i, n := range nodes.All {
			report.Nodes = append(report.Nodes, nodeCleanup{Node: n.Name(), Error: "nothing was removed, because another node is in use", Jobs: []string{}, Files: []string{}, err: checked[i]})
		}
	} else {
		report.Nodes = append(report.Nodes, o.sweep(ctx, nodes.All)...)
		inUse := slices.ContainsFunc(report.Nodes, func(n nodeCleanup) bool { return isRefused(n.err) })
		if removePods != nil && !inUse && slices.Contains(checked, nil) { // a workstation is connected to all nodes, so one answer is enough
			swept, err := removePods()
			report.HelperPods, errs = append(report.HelperPods, swept...), append(errs, err)
		}
	}
	for _, n := range nodes.Failed {
		report.Nodes = append(report.Nodes, nodeCleanup{Node: n.Name, Jobs: []string{}, Files: []string{}, err: n.Err})
	}
	for i, n := range report.Nodes {
		if n.err != nil {
			report.Nodes[i].Error = jsonfield.Error(n.err)
			errs = append(errs, n.err)
		}
	}
	return report, errors.Join(errs...)
}

// checkTries is how often a node is asked whether it is in use, with checkInterval in between. A command or a job that
// has just ended keeps its lock for a moment.
const (
	checkTries    = 4
	checkInterval = 500 * time.Millisecond
)

// checkUnused returns for each node why its files cannot be removed, or nil.
func checkUnused(ctx context.Context, nodes []transport.Node) []error {
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() {
			for try := 1; ; try++ {
				if errs[i] = n.Run(ctx, transport.Command{Args: []string{"node", "sweep", "--check"}}); !isRefused(errs[i]) || try == checkTries {
					return
				}
				time.Sleep(checkInterval)
			}
		})
	}
	all.Wait()
	return errs
}

// isRefused reports whether a command on a node has ended with the exit code for a refusal.
func isRefused(err error) bool {
	var exit *transport.ExitError
	return errors.As(err, &exit) && exit.Code == int(exitcode.Refused)
}

func (o *CleanupOptions) sweep(ctx context.Context, nodes []transport.Node) []nodeCleanup {
	done := make([]nodeCleanup, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() {
			var jobs shared.AgentSweep
			var files shared.SweepReport
			err := askJSON(ctx, n, []string{"node", "agent-pod", "sweep", "-o", "json"}, &jobs)
			if err == nil {
				err = askJSON(ctx, n, []string{"node", "sweep", "-o", "json"}, &files)
			}
			done[i] = nodeCleanup{Node: n.Name(), Jobs: jsonfield.List(jobs.Jobs), Files: jsonfield.List(files.Removed), err: err}
		})
	}
	all.Wait()
	return done
}

// cleanupReport is the output of cleanup -o json.
type cleanupReport struct {
	shared.TypeMeta
	HelperPods []helperpod.Swept `json:"helperPods"`
	Nodes      []nodeCleanup     `json:"nodes"`
}

type nodeCleanup struct {
	Node  string   `json:"node"`
	Jobs  []string `json:"jobs"`  // jobs whose static pods were removed
	Files []string `json:"files"` // removed files and directories
	Error string   `json:"error,omitempty"`

	err error
}

func (r cleanupReport) Words() string {
	var p shared.Page
	if len(r.HelperPods) > 0 {
		p.Line("removed helper pods:")
	}
	for _, h := range r.HelperPods {
		p.Raw("  " + output.Clean(h.Name+" on "+h.Node))
	}
	for _, n := range r.Nodes {
		n.words(&p)
	}
	return p.String()
}

// words adds one line for each path. Paths are not wrapped, because the name of an upload fills a line.
func (n nodeCleanup) words(p *shared.Page) {
	switch {
	case n.Error != "":
		p.Fold(output.Clean(n.Node)+": ", "  ", n.Error)
	case len(n.Jobs)+len(n.Files) == 0:
		p.Line("%s: nothing left behind", n.Node)
	}
	if len(n.Jobs) > 0 {
		p.Line("%s: removed static pods of", n.Node)
	}
	for _, job := range n.Jobs {
		p.Raw("  " + output.Clean(job))
	}
	if len(n.Files) > 0 {
		p.Line("%s: removed", n.Node)
	}
	for _, file := range n.Files {
		p.Raw("  " + output.Clean(file))
	}
}
