package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdRecover returns the command "recover".
func NewCmdRecover(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &RecoverOptions{ClusterOptions: cli.ClusterOptions{Options: opts, Streams: streams}, freshFor: freshFor}
	cmd := &cobra.Command{
		Use:         "recover [SNAPSHOT|ARCHIVE]",
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.OnNodes: "", archivecmd.Cached: ""},
		Short:       "Find what is broken, and fix it with the least data loss",
		Long: `recover starts or restarts what is down, repairs files of the control plane,
resumes an unfinished restore, rejoins or removes members, compacts a full
database, or restores. It shows the action and the data loss, asks first, and
then repeats the diagnosis. After an interruption, run it again.

A restore uses the newest data among the members, their disks, the backups that
"archive status" lists, kubeadm's copy, and the argument. To go back in time,
use "restore".

If a machine does not answer, recover asks whether it is gone for good. Without
a terminal, it prints the steps and exits with 4. --exclude-node leaves out a
node. Only --assert-destroyed removes a member, or states that its disk no
longer exists: if it runs again after a restore, you get a split brain. --yes
and --accept never imply that flag.

The risks for --accept are:
  unproven      writes that only the lost members had may be missing
  repair        the data is rebuilt from a damaged database
  loss          some data is lost, or newer data is set aside
  backup        writes after the restored data are lost
  divergent     data with another history is set aside, or the backup is from
                another cluster
  corrupt       the data has the alarm CORRUPT, so its values may be wrong
  other-run     another user or command may have begun the unfinished restore
                or rejoin
  other-source  the source is not the backup you named
  compaction    old revisions of a full database remain only in a snapshot
  restart       a program is started, stopped or restarted, although it may be
                stopped on purpose
  reconfigure   files of a node or the members of the cluster change
  safeguards    an API server loses settings for audit or admission`,
		Example: `  # With the API server down: over ssh, or on the only node
  kubectl etcd-restore recover --ssh root@cp1,root@cp2,root@cp3
  sudo kubectl etcd-restore recover --local

  # With a backup, in case no member has newer data
  kubectl etcd-restore recover snapshot.db --ssh root@cp1,root@cp2,root@cp3

  # In a script: also start what is stopped
  kubectl etcd-restore recover --ssh root@cp1,root@cp2,root@cp3 \
    --yes --accept restart

  # cp2 and cp3 no longer exist, and neither do their disks
  kubectl etcd-restore recover --ssh root@cp1 \
    --exclude-node cp2,cp3 --assert-destroyed cp2,cp3

  # etcd in a StatefulSet; only show what would be done
  kubectl etcd-restore recover --statefulset milvus/etcd --dry-run`,
		Args: command.Between(0, 1, "one SNAPSHOT or ARCHIVE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Backup = strings.Join(args, "")
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(cmd.RegisterFlagCompletionFunc("accept", cobra.FixedCompletions(riskNames(remedy.Risks()), cobra.ShellCompDirectiveNoFileComp)))
	command.Must(cmd.RegisterFlagCompletionFunc("data-dir-mode", cobra.FixedCompletions(cli.Modes(), cobra.ShellCompDirectiveNoFileComp)))
	command.Must(registerNodes(&o.ClusterOptions, cmd))
	return cmd
}

// RecoverOptions contains the flags of recover.
type RecoverOptions struct {
	cli.ClusterOptions
	Backup          string // a local path, NODE:PATH, or ""
	Yes, DryRun     bool
	Accept          []string
	IgnorePreflight []string
	ExcludeNode     []string
	Destroyed       []string
	Mode            string

	given *clusterrestore.Source // Backup, if it is a local file
	local *topology.Snapshot     // describes that file

	freshFor time.Duration // the constant of the same name; different in tests
}

// AddFlags adds the flags to fs.
func (o *RecoverOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation, unless there is a risk that --accept does not name")
	fs.StringSliceVar(&o.Accept, "accept", nil, "with --yes: `RISKS` that you accept. For data that save refuses without --allow-partial or --allow-data-loss, give loss")
	addExcludeFlag(fs, &o.ExcludeNode)
	addDestroyedFlag(fs, &o.Destroyed)
	addModeFlag(fs, &o.Mode)
	fs.BoolVar(&o.DryRun, "dry-run", false, "only show what would be done")
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "`CHECKS` whose errors are only warnings, or all")
}

// Validate reports invalid and conflicting flags.
func (o *RecoverOptions) Validate() error {
	for _, name := range o.Accept {
		if all := riskNames(remedy.Risks()); !slices.Contains(all, name) {
			return fmt.Errorf("--accept takes %s, not %q", strings.Join(all, ", "), name)
		}
	}
	if err := validateMode(o.Mode); err != nil {
		return err
	}
	return o.ClusterOptions.Validate()
}

func riskNames(risks []remedy.Risk) (names []string) {
	for _, r := range risks {
		names = append(names, string(r))
	}
	return names
}

// Run recovers the control plane.
func (o *RecoverOptions) Run(ctx context.Context) error {
	if err := o.StatefulSet.RefuseNodePaths(o.Backup); err != nil {
		return err
	}

	if o.Backup != "" && !notation.IsNodePath(o.Backup) {
		o.given = clusterrestore.NewSource(snapshot.Input{Path: o.Backup}, nil)
		defer o.given.Close()
		o.local = new(fleet.ReadSnapshot(ctx, &o.given.Input))
		if o.local.Err != nil {
			return o.local.Err
		}
	}

	cli.BeBrief(o.Options)
	o.Workers = true
	o.Pods.Patience = fleet.Timeout
	o.SurveyTimeout = fleet.Timeout

	over := o.Waiting("the nodes to answer")
	f, err := cli.OpenAny(ctx, &o.ClusterOptions)
	over()
	if err != nil {
		return err
	}
	defer o.Disconnect(f.Nodes)
	return o.recover(ctx, f)
}

// recovering is one call of recover.
type recovering struct {
	*RecoverOptions
	fleet  *fleet.Fleet
	report recoveryReport
	latest *topology.ControlPlane // survey
	begun  time.Time

	freshUntil time.Time // until then, latest need not be repeated; zero if it must be

	tried      []decision.Action // that were carried out or refused
	failed     bool              // an action has failed, so recover changes nothing more
	afterwards []string          // what remains for the user after the actions
	retried    bool              // see mayRetry
	removed    bool              // a member was removed, and its machine is still known

	leftOut    bool                   // recover has added nodes to ExcludeNode for a restore
	declined   bool                   // the user has not given up a node
	introduced *topology.ControlPlane // whose verdict was printed before a question
}

func (o *RecoverOptions) recover(ctx context.Context, f *fleet.Fleet) error {
	r := &recovering{RecoverOptions: o, fleet: f, begun: time.Now(), report: recoveryReport{TypeMeta: cli.Kind("Recovery"), Remedies: []*screen{}, Next: []string{}}}
	err := r.finishActions(r.applyAll(ctx))
	if r.report.Outcome == "" {
		return err
	}
	if r.report.Outcome == outcomeRecovered || r.report.Outcome == outcomeNothing {
		r.report.Kubectl = r.tryKubeconfig(ctx)
	}
	return errors.Join(err, o.PrintDone(o.Streams, "recover has ended", r.report))
}

// startTime is how long a kubelet may take to start etcd and the API server.
const startTime = 150 * time.Second

// steadySurveys is how often recover asks the nodes before it gives up on a member that may be in the middle of a crash.
const steadySurveys = 3

// freshFor is how long after its end a survey is not repeated before a remedy, unless the user was asked in between.
const freshFor = 2 * time.Second

// applyAll applies one remedy after the other, until the cluster works or no new one is left.
func (r *recovering) applyAll(ctx context.Context) error {
	var done []*remedy.Remedy
	for {
		next, isNew, err := r.diagnose(ctx, done)
		if err != nil {
			return err
		}
		if !isNew {
			if next, err = r.goOnOrEnd(ctx, next); next == nil {
				return err
			}
		}
		if !next.Kind.Acts() { // the user has given up a node
			continue
		}

		err = r.apply(ctx, next)
		if r.mayRetry(done, err) {
			r.retried = true
			r.report.Remedies = r.report.Remedies[:len(r.report.Remedies)-1] // the last one was not applied
			r.Say("%v", err)
			continue
		}
		if err != nil {
			return err
		}
		if r.report.Outcome != "" {
			r.reviewRestore(ctx)
			return nil
		}
		done = append(done, next)
	}
}

// mayRetry reports whether recover repeats its diagnosis after an error. It does so once if the remedy after a rollback was outdated
// before it began. A rollback does not wait for an etcd that did not serve, so the diagnosis may have found that etcd still stopped.
func (r *recovering) mayRetry(done []*remedy.Remedy, err error) bool {
	afterRollback := len(done) > 0 && done[len(done)-1].Kind == remedy.Rollback
	notBegun := errors.Is(err, remedy.ErrOutdated) && !errors.Is(err, nodeapi.ErrPartlyDone)
	return afterRollback && notBegun && !r.retried
}

// diagnose waits until the effect of the last remedy is known, and returns the next one. isNew reports whether recover applies it.
func (r *recovering) diagnose(ctx context.Context, done []*remedy.Remedy) (next *remedy.Remedy, isNew bool, err error) {
	applies := func(next *remedy.Remedy) bool {
		return next.Kind.Acts() && !r.failed && !slices.ContainsFunc(done, next.Same)
	}
	var settling remedy.Kind // of the last remedy, if its effect may still be coming
	if len(done) > 0 && !done[len(done)-1].Rest {
		settling = done[len(done)-1].Kind
		done[len(done)-1].Rest = true // one wait is enough
	}

	surveys := 0
	fits := func(next *remedy.Remedy) bool {
		surveys++
		urgent := applies(next) && next.Kind != remedy.Act // an action may only hurry what is starting anyway
		return urgent || r.DryRun || endsWaiting(next, settling != "", surveys)
	}
	if settling == remedy.Act {
		fits = settles()
	}

	next, err = r.await(ctx, fleet.SurveyRequest{Compare: settling != remedy.Rejoin}, startTime, fits) // the last check compares the data
	return next, err == nil && applies(next), err
}

// goOnOrEnd handles a diagnosis without a new remedy. It returns that remedy again if the user has given up a node, and another
// one if a failed check has a fix. Otherwise it completes the report, and returns nil.
func (r *recovering) goOnOrEnd(ctx context.Context, last *remedy.Remedy) (*remedy.Remedy, error) {
	gaveUp, err := r.giveUp(ctx, last)
	if err != nil {
		return nil, err
	}
	if gaveUp {
		return last, nil
	}

	before := r.report
	err = r.end(ctx, last)
	checksFail := last.Kind == remedy.Nothing && r.report.Check != nil && r.report.Check.Err() != nil
	if next := remedy.RestartStalled(last.Plane, r.tried); checksFail && next.Kind.Acts() && !r.failed {
		r.report = before
		return next, nil
	}
	return nil, err
}

// endsWaiting reports whether more surveys would not change the result. settling is true just after a remedy.
func endsWaiting(next *remedy.Remedy, settling bool, surveys int) bool {
	switch {
	case next.Kind == remedy.Nothing:
		return true
	case next.Kind == remedy.Wait:
		return false
	case settling:
		return next.Plane.NeedsUser()
	}

	return surveys >= steadySurveys || !next.MayBeCrashing()
}

// await surveys the nodes until their remedy fits, or the time is up. It returns the last remedy.
func (r *recovering) await(ctx context.Context, request fleet.SurveyRequest, limit time.Duration, fits func(*remedy.Remedy) bool) (*remedy.Remedy, error) {
	defer r.Waiting("the nodes to report a stable state")()
	request.Choice = topology.Choice{Exclude: r.ExcludeNode, Destroyed: r.Destroyed}
	request.Backup = r.local

	for begun := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		plane, err := r.fleet.Survey(ctx, request)
		if err != nil {
			return nil, err
		}

		r.latest = plane
		r.freshUntil = time.Time{}
		if request.Compare { // otherwise the survey before a remedy would find more
			r.freshUntil = time.Now().Add(r.freshFor)
		}

		if next := remedy.Choose(plane, r.Backup != "", r.tried...); fits(next) || time.Since(begun) > limit {
			return next, nil
		}
		request.Hashes = plane.Hashes
	}
}

// errDryRun ends a remedy at its question.
var errDryRun = errors.New("dry run")

// confirm shows a remedy, and asks the user. Afterwards it checks that the facts still hold, unless they are fresh.
func (r *recovering) confirm(ctx context.Context, s *screen, chosen *remedy.Remedy) error {
	r.report.State = chosen.Plane.Verdict.State
	r.report.Message = chosen.Plane.Verdict.Message
	if r.DryRun {
		r.report.Outcome = outcomePlanned
		return errDryRun
	}

	if err := r.ask(ctx, s); err != nil {
		return err
	}
	if chosen.Run != "" { // resume and rollback read the journals again
		return nil
	}
	if time.Now().Before(r.freshUntil) {
		return nil
	}

	surveys := 0
	begun := time.Now()
	now, err := r.await(ctx, fleet.SurveyRequest{Compare: true, Hashes: chosen.Plane.Hashes}, startTime, func(now *remedy.Remedy) bool {
		surveys++
		lasting := surveys >= steadySurveys && time.Since(begun) > 5*time.Second // an etcd that crashes runs for a moment
		return chosen.StillFits(now) || lasting
	})
	if err != nil {
		return err
	}
	if !chosen.StillFits(now) {
		return output.WithHint(fmt.Errorf("%w: %s", remedy.ErrOutdated, now.Plane.Verdict.Message), "%s", hint.Again())
	}
	return nil
}

func (r *recovering) ask(ctx context.Context, s *screen) error {
	open := r.openRisks(s)
	accepted := r.accepts(s)
	preliminary := s.Remedy == remedy.Restore && s.Source == nil
	if accepted && preliminary { // the screen follows once the data can be read
		return nil
	}

	if !accepted {
		r.freshUntil = time.Time{}
	}
	cli.Show(r.Streams, s)
	s.shown = true
	err := cli.Confirm(ctx, r.Streams, accepted, "Apply this fix?")

	if len(open) == 0 || !errors.Is(err, output.ErrNoTerminal) {
		return err
	}
	return output.WithHint(fmt.Errorf("%w: %s", remedy.ErrNotAccepted, strings.Join(open, ", ")),
		"answer at a terminal, or %s", hint.Again().When(!r.Yes, "yes").List("accept", open))
}

// openRisks returns the risks of a screen that --accept does not name.
func (r *recovering) openRisks(s *screen) []string {
	return slices.DeleteFunc(riskNames(s.Risks), func(name string) bool { return slices.Contains(r.Accept, name) })
}

// accepts reports whether the flags answer the question of a screen.
func (r *recovering) accepts(s *screen) bool { return r.Yes && len(r.openRisks(s)) == 0 }
