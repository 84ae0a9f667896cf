package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// validatePolicies returns an error for a policy that its job would refuse, and for a copy that runs too rarely.
func (o *ArchiveInstallOptions) validatePolicies(plans []*jobPlan) error {
	jobs := map[archivepods.JobKind]*archivepods.Job{}
	for _, p := range plans {
		jobs[p.flags.kind] = p.job
		for _, text := range p.flags.policy.Redundant() {
			o.Say("warning: %s", p.flags.withOwnFlags(text))
		}
		if p.job == nil || !p.job.Deletes() {
			continue
		}

		policy, err := archivecmd.ParsePolicy(p.job.Policy) // it may be from an earlier release, or edited
		if err = cmp.Or(err, policy.Validate()); err != nil {
			return exitcode.Usage(output.WithHint(fmt.Errorf("nothing was changed: the CronJob %s has an invalid policy: %w", p.job.Kind.Name(), err),
				"add %s with the whole policy, or --no-%s to remove the CronJob", p.flags.request(), p.job.Kind))
		}
	}

	prunes := jobs[archivepods.PruneJob]
	copies := jobs[archivepods.CopyJob]
	if prunes == nil || copies == nil {
		return nil
	}
	if keep, ok := archivecmd.Age(prunes.Keep()); ok && keep <= copies.LongestPause() {
		return exitcode.Usage(output.WithHint(
			fmt.Errorf("nothing was changed: archive prune could delete changes before they are copied: --keep is %s, and the --copy-schedule %q pauses for up to %s",
				prunes.Keep(), copies.Schedule, notation.Period(copies.LongestPause())),
			"give a longer --keep, or a --copy-schedule that copies more often"))
	}
	return nil
}

// checkConsent returns an error if a policy that the user has given keeps less than the previous one without consent. The
// previous policy is the recorded one. If the archive has none, or this machine has no access to it, it is that of the
// installed job. The job compares its policy with the record again before it deletes anything.
func (o *ArchiveInstallOptions) checkConsent(ctx context.Context, in *installation, p *jobPlan) error {
	if !p.flags.requested() || !p.job.Deletes() {
		return nil
	}

	limited, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	recorded := false
	targets, _ := o.openTargets(limited, in, p, *p.job) // without access, the installed job has the previous policy
	for _, a := range targets {
		guard := p.guard(limited, a)
		if err := guard.Check(limited); retention.IsRefusal(err) {
			return o.explainRefusal(p, err)
		}
		recorded = recorded || guard.HasRecord()
	}

	sameTarget := p.before != nil && archivepods.NormalURL(p.before.Target()) == archivepods.NormalURL(p.job.Target())
	if recorded || !sameTarget {
		return ctx.Err()
	}
	installed, err := archivecmd.ParsePolicy(p.before.Policy)
	if err != nil {
		return nil //nolint:nilerr // a job with unknown flags has not applied any policy
	}
	return o.explainRefusal(p, p.flags.policy.CheckAgainst(installed, "the CronJob "+p.job.Kind.Name()))
}

// guard returns the guard for the given policy in one of the archives that the job changes.
func (p *jobPlan) guard(ctx context.Context, a *archive.Archive) *retention.Guard {
	a.Admit(ctx)
	guard := p.flags.policy.Guard(a)
	guard.Copy = p.flags.kind == archivepods.CopyJob
	return guard
}

// explainRefusal adds the next commands to the refusal of a job's policy. It returns other errors unchanged.
func (o *ArchiveInstallOptions) explainRefusal(p *jobPlan, err error) error {
	return p.flags.policy.Explain(err, archivecmd.NothingChanged, o.retype(p.flags))
}

// retype returns the function that writes this command with another policy for one job.
func (o *ArchiveInstallOptions) retype(job *jobFlags) archivecmd.Retype {
	return func(other archivecmd.Policy) hint.Command {
		c := hint.Plugin("archive install", o.URL)
		o.own.VisitAll(func(f *pflag.Flag) {
			name, ofJob := strings.CutPrefix(f.Name, job.policyPrefix())
			if !f.Changed || ofJob && archivecmd.IsPolicyFlag(name) {
				return
			}
			value := f.Value.String()
			if list, is := f.Value.(pflag.SliceValue); is {
				value = strings.Join(list.GetSlice(), ",")
			}
			if f.Name == "heartbeat" && value != removal {
				value = archivepods.HeartbeatPlaceholder
			}
			c = c.Flag(f.Name+"=", value)
		})
		return other.AddTo(c, job.policyPrefix()).Shell(archivecmd.KeyFlags(&o.Archives))
	}
}

// recordPolicy records a policy that the user has given in the archive of its job, and sets the ID of that job. After
// --no-prune, the policy is to keep everything. Only a missing consent is an error, because jobs also record their policy.
func (o *ArchiveInstallOptions) recordPolicy(ctx context.Context, in *installation, p *jobPlan) error {
	job := *cmp.Or(p.job, p.before)
	endsPruning := p.job == nil && job.Kind == archivepods.PruneJob && archivepods.NormalURL(job.URL) == archivepods.NormalURL(o.URL)
	if !p.flags.requested() && !endsPruning {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	id := archive.NewJobID()
	targets, err := o.openTargets(ctx, in, p, job)
	for _, a := range targets {
		var failed error
		id, failed = p.guard(ctx, a).Install(ctx, id)
		err = errors.Join(err, failed)
	}
	if p.job != nil {
		p.job.ID = id
	}

	previousJobDeletes := p.before != nil && p.before.Deletes()
	switch {
	case err == nil && p.job != nil:
		p.job.GiveUp = nil
	case err == nil:
	case retention.IsRefusal(err): // the record has changed since checkConsent
		return o.explainRefusal(p, err)
	case endsPruning:
		o.Say("warning: if a restore brings the CronJob back, it prunes again, because its removal was not recorded in %s: %v", job.Target(), err)
	case job.Deletes() || previousJobDeletes:
		o.Say("the first run of the CronJob %s records its policy in %s, which this machine could not do: %v", job.Kind.Name(), job.Target(), err)
	}
	return nil
}

// openTargets opens the archives that a job changes, with the key of the archivers: one, or one for each node.
func (o *ArchiveInstallOptions) openTargets(ctx context.Context, in *installation, p *jobPlan, job archivepods.Job) (all []*archive.Archive, err error) {
	key, err := o.archiversKey(ctx, in)
	if err != nil {
		return nil, err
	}

	if o.directory != nil && archivepods.NormalURL(job.Target()) == archivepods.NormalURL(o.URL) {
		for _, directory := range o.directories {
			all = append(all, &archive.Archive{Bucket: directory, Key: key})
		}
		return all, nil
	}

	archivers, err := o.archiversData(ctx, in)
	if err != nil {
		return nil, err
	}
	access := &archivecmd.Access{}
	if job.Kind == archivepods.PruneJob { // --sse and --sse-c-key are for the first store
		access.Writing = o.Archives.Writing
		access.CustomerKeyFile = string(archivers[archivecmd.CustomerKeyVariable])
	}

	getenv, err := o.targetEnvironment(ctx, in, p, job)
	if err != nil {
		return nil, err
	}
	store, err := access.Bucket(ctx, job.Target(), getenv)
	if err != nil {
		return nil, err
	}
	return []*archive.Archive{{Bucket: store, Key: key}}, nil
}

// targetEnvironment returns the variables with which this machine can write to the archive that a job changes.
func (o *ArchiveInstallOptions) targetEnvironment(ctx context.Context, in *installation, p *jobPlan, job archivepods.Job) (getenv func(string) string, err error) {
	directory, _ := bucket.Directory(job.Target()) // the URL was checked before
	switch {
	case directory != "":
		if _, _, here := archivecmd.Named(directory); !here {
			return nil, errors.New("the directory is on the nodes")
		}
		return os.Getenv, nil
	case job.Kind == archivepods.PruneJob && o.reached:
		return os.Getenv, nil
	case job.Secret != "":
		if job.Data, err = in.Cluster.Secret(ctx, job.Secret); err != nil {
			return nil, err
		}
	case p.getenv != nil:
		return p.getenv, nil
	}

	getenv = withSecret(job.Target(), (&jobPlan{flags: p.flags, job: &job}).environment(in.Config), job.Settings, job.Data)
	if !bucket.HasLogin(job.Target(), getenv) {
		return nil, errors.New("the job has no key or token that this machine can use")
	}
	return getenv, nil
}
