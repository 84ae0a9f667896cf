package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdRollback returns the command "rollback".
func NewCmdRollback(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &RollbackOptions{ResumeOptions: ResumeOptions{ClusterOptions: shared.ClusterOptions{Options: opts, Streams: streams}}}
	cmd := &cobra.Command{
		Use:         "rollback [RUN]",
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Short:       "Roll back a restore, or return to its old data",
		Long: `Roll back a restore of the control plane on all nodes. The original manifests
are restored, and the old cluster serves again. Without RUN, the unfinished run
is rolled back.

After the commit, a restore cannot be rolled back, because clients may have read
the new data. Then use --to-old-data: it restores the data in the old data
directories of all nodes, with a revision above both clusters. This is a new
restore, with all checks. After a downgrade, the newer manifests return, too.

` + exitcode.Help(exitcode.All()...),
		Example: `  kubectl etcd-restore rollback --ssh root@cp1,root@cp2,root@cp3

  # A finished restore was a mistake
  kubectl etcd-restore rollback 20261126T120000Z-4f2a --to-old-data`,
		Args:              shared.AtMostOneRun,
		ValidArgsFunction: shared.CompleteOnce(completeRuns(&o.ResumeOptions.ClusterOptions)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(args); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), args)
		},
	}
	o.AddFlags(cmd.Flags())
	command.Must(registerNodes(&o.ResumeOptions.ClusterOptions, cmd))
	return cmd
}

// RollbackOptions contains the flags of rollback.
type RollbackOptions struct {
	ResumeOptions
	ToOldData       bool
	Yes             bool
	ExcludeNode     []string
	IgnorePreflight []string
}

// AddFlags adds the flags to fs.
func (o *RollbackOptions) AddFlags(fs *pflag.FlagSet) {
	o.ResumeOptions.AddFlags(fs)
	fs.BoolVar(&o.ToOldData, "to-old-data", false, "restore the old data that a finished RUN left on the nodes")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "with --to-old-data: do not ask for confirmation")
	fs.StringArrayVar(&o.ExcludeNode, "exclude-node", nil, "with --to-old-data: exclude this `NODE` (repeatable)")
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "with --to-old-data: `CHECKS` whose errors are only warnings, or all")
}

// Validate reports invalid and conflicting flags.
func (o *RollbackOptions) Validate(args []string) error {
	switch {
	case o.ToOldData && len(args) == 0:
		return errors.New("--to-old-data needs the RUN: the command report shows the last one")
	case !o.ToOldData && (o.Yes || len(o.ExcludeNode) > 0 || len(o.IgnorePreflight) > 0):
		return errors.New("--yes, --exclude-node and --ignore-preflight-errors go with --to-old-data")
	}
	return o.ResumeOptions.Validate()
}

// Run rolls the restore back.
func (o *RollbackOptions) Run(ctx context.Context, args []string) error {
	if o.ToOldData {
		return o.toOldData(ctx, args[0])
	}
	return o.work(ctx, args, "rollback", recovery.Rollback)
}

// toOldData restores the data that a finished run has replaced, with a revision above all later ones.
// It is a new run, with one decision for all nodes. All old members are stopped. So if a majority of
// them is compared, the member whose log reaches furthest has every acknowledged write.
func (o *RollbackOptions) toOldData(ctx context.Context, run string) error {
	file, found, err := o.fetchOldData(ctx, run)
	if err != nil {
		return err
	}
	fmt.Fprintf(o.Streams.ErrOut, "The old data is now in %s, as a snapshot.\n", file)
	r := newRunOptions(o.Streams, o.Options)
	r.AddFlags(pflag.NewFlagSet("", pflag.ContinueOnError)) // sets the defaults
	r.ClusterOptions, r.WorkOptions = o.ClusterOptions, o.WorkOptions
	r.ExcludeNode, r.IgnorePreflight, r.Yes = o.ExcludeNode, o.IgnorePreflight, o.Yes
	r.Source = file
	for _, n := range found.Nodes {
		if n.Replaces {
			r.manifestsOf = found.Run
		}
	}
	if err := r.Validate(); err != nil {
		return err
	}
	return r.Run(ctx)
}

// lentOldData is a snapshot that a node has made of its old data.
type lentOldData struct {
	node transport.Node
	run  string // name of the run on that node
	name string // argument of node drop
	shared.SavedReport
}

// fetchOldData lets each node make a snapshot of its old data, and downloads the one whose log reaches
// furthest.
func (o *RollbackOptions) fetchOldData(ctx context.Context, run string) (string, *recovery.Found, error) {
	nodes, err := connect(ctx, &o.ClusterOptions)
	if err != nil {
		return "", nil, err
	}
	defer nodes.Close()
	return o.fetchOldDataFrom(ctx, nodes.All, run)
}

// fetchOldDataFrom is fetchOldData with connections to the nodes.
func (o *RollbackOptions) fetchOldDataFrom(ctx context.Context, nodes []transport.Node, run string) (string, *recovery.Found, error) {
	found, ways, err := recovery.Find(ctx, nodes, run)
	if err != nil {
		return "", nil, err
	}
	stuck, err := o.stuckOn(found)
	if err != nil {
		return "", nil, err
	}
	lent, err := o.lendOldData(ctx, found, ways)
	defer o.dropOldData(ctx, lent)
	if err != nil {
		return "", nil, err
	}
	best := slices.MaxFunc(lent, func(a, b *lentOldData) int {
		return cmp.Or(cmp.Compare(a.Salvage.Term, b.Salvage.Term), cmp.Compare(a.Salvage.Index, b.Salvage.Index))
	})
	if quorum := best.Salvage.Voters/2 + 1; len(lent) < quorum {
		return "", nil, output.WithHint(fmt.Errorf("%w: there is old data of %d members, but %d are needed to prove that no write is missing", salvage.ErrNoMajority, len(lent), quorum),
			"bring the other nodes back, or save the old data of one node, on %s: sudo %s node save old.db --old-data-of %s --tail include",
			best.node.Name(), o.Program, output.Quote(best.run))
	}
	file, err := o.fetchBest(ctx, found.Run, best)
	if err != nil {
		return "", nil, err
	}
	return file, found, o.abandon(ctx, found, ways, stuck) // last, because it cannot be undone
}

// stuckOn returns the nodes on which a run is stuck after its commit point, if it has exchanged manifests: their API
// servers may never start, so resume could not finish it. Other unfinished runs are an error.
func (o *RollbackOptions) stuckOn(found *recovery.Found) ([]string, error) {
	stuck := slices.DeleteFunc(found.Names(), func(name string) bool { r := found.Nodes[name]; return r.Finished() })
	for _, name := range stuck {
		if r := found.Nodes[name]; !r.Replaces || !r.Committed || r.Working {
			return nil, output.WithHint(fmt.Errorf("%w: run %s is not finished on all nodes", noderestore.ErrNotCommitted, found.Run), "finish it first: %s", o.Command("resume "+found.Run))
		}
	}
	return stuck, nil
}

// abandon ends a run on the nodes on which it is stuck.
func (o *RollbackOptions) abandon(ctx context.Context, found *recovery.Found, ways recovery.Nodes, stuck []string) error {
	if len(stuck) == 0 {
		return nil
	}
	question := fmt.Sprintf("Run %s is not finished on %s, and cannot be resumed once you give it up. Give it up?", found.Run, shared.AndList(stuck))
	if err := shared.Confirm(ctx, o.Streams, o.Yes, question); err != nil {
		return err
	}
	for _, name := range stuck {
		if err := ways[name].Run(ctx, transport.Command{Args: []string{"node", "rollback", found.Nodes[name].Name, "--abandon"}}); err != nil {
			return err
		}
	}
	return nil
}

func (o *RollbackOptions) lendOldData(ctx context.Context, found *recovery.Found, ways recovery.Nodes) (lent []*lentOldData, err error) {
	var mu sync.Mutex
	var all sync.WaitGroup
	var errs []error
	var ignored []error // of excluded nodes, whose data is only used if it can be read
	for name, r := range found.Nodes {
		if !r.Committed || !r.HasData { // this node was rolled back and uses its old data, or it runs no etcd
			continue
		}
		all.Go(func() {
			l := &lentOldData{node: ways[name], run: r.Name, name: strings.ToLower(rand.Text())}
			err := askJSON(ctx, l.node, []string{"node", "save", "--old-data-of", r.Name, "--lend", l.name, "--tail", string(salvage.TailInclude), "-o", "json", "--progress", "none"}, &l.SavedReport)
			if err == nil && (l.File == nil || l.Salvage == nil) {
				err = fmt.Errorf("%s: invalid report about the saved snapshot: %w", name, transport.ErrProgram)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil && (slices.Contains(o.ExcludeNode, name) || slices.Contains(o.ExcludeNode, l.node.Name())) {
				o.dropOldData(ctx, []*lentOldData{l})
				ignored = append(ignored, err)
				return
			}
			lent, errs = append(lent, l), append(errs, err)
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return lent, err
	}
	if len(lent) == 0 && len(ignored) > 0 {
		return nil, errors.Join(ignored...)
	}
	if len(lent) == 0 {
		return nil, output.WithHint(fmt.Errorf("%w: run %s", noderestore.ErrNotCommitted, found.Run), "the cluster is using the old data")
	}
	return lent, nil
}

// dropOldData removes the snapshots from the nodes, even after Ctrl-C.
func (o *RollbackOptions) dropOldData(ctx context.Context, lent []*lentOldData) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	for _, l := range lent {
		if err := l.node.Run(ctx, transport.Command{Args: []string{"node", "drop", l.name}}); err != nil {
			fmt.Fprintf(o.Streams.ErrOut, "warning: a snapshot may be left on %s: %s\n", l.node.Name(), output.Clean(err.Error()))
		}
	}
}

// fetchBest downloads a snapshot.
func (o *RollbackOptions) fetchBest(ctx context.Context, run string, best *lentOldData) (string, error) {
	name := fmt.Sprintf("old-data-%s-%s.db", run, time.Now().UTC().Format("20060102T150405Z"))
	err := fetch(ctx, &o.ResumeOptions.ClusterOptions, best.node, best.node.Name(), best.File, name, func(string) error { return nil })
	return name, err
}
