package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// jobPlan is what archive install does with one CronJob.
type jobPlan struct {
	flags  *jobFlags
	before *archivepods.Job // nil: it is not installed
	job    *archivepods.Job // nil: it is not installed afterwards

	getenv    func(string) string // environment of the job on this machine; nil for a directory and with kept
	kept      bool                // the job keeps the credentials that it has
	temporary bool                // its new credentials expire
}

// describeJobs returns the plans for the CronJobs that are installed or requested, without their nodes and
// credentials. cluster is nil with --dry-run=client.
func (o *ArchiveInstallOptions) describeJobs(ctx context.Context, cluster *archivepods.JobCluster) (plans []*jobPlan, err error) {
	for _, f := range []*jobFlags{&o.prune, &o.copy} {
		p := &jobPlan{flags: f}
		if cluster != nil {
			p.before, err = cluster.Installed(ctx, f.kind)
		}
		if apierrors.IsForbidden(err) && !f.given() { // installing archivers needs no permission for CronJobs
			o.Say("warning: it is not known whether a CronJob runs archive %s. If so, it is not updated, and may stop working: %v", f.kind, err)
			continue
		}
		if err != nil {
			return nil, err
		}

		if err := f.complete(p.before, o.URL); err != nil {
			return nil, exitcode.Usage(err)
		}
		if err := p.describe(o.URL); err != nil {
			return nil, exitcode.Usage(err)
		}
		if p.job != nil || p.before != nil {
			plans = append(plans, p)
		}
	}

	return plans, o.validatePolicies(plans)
}

// equipJobs sets the credentials of the jobs, and the encryption of the copy.
func equipJobs(ctx context.Context, plans []*jobPlan, cfg archivepods.Config) error {
	for _, p := range plans {
		if p.job == nil {
			continue
		}
		if err := p.useCredentials(ctx, cfg); err != nil {
			return exitcode.Usage(err)
		}
		if p.job.Kind != archivepods.CopyJob {
			continue
		}
		if err := p.useEncryption(cfg); err != nil {
			return exitcode.Usage(err)
		}
		if err := p.protectCopy(cfg); err != nil {
			return err
		}
	}
	return nil
}

// placeJobs sets the nodes of the jobs, if each node has its own archive.
func (o *ArchiveInstallOptions) placeJobs(ctx context.Context, in *installation) (err error) {
	if !in.Config.PerNode {
		return nil
	}
	if in.nodes, err = in.jobs.Nodes(ctx); err != nil {
		return err
	}

	for _, p := range in.plans {
		switch {
		case p.job == nil || len(in.nodes) == 0:
		case p.job.Kind == archivepods.PruneJob:
			p.job.Nodes = in.nodes
		default:
			p.job.Nodes = []string{o.copySource(in, p)}
		}
	}
	return nil
}

// copySource returns the node whose archive a job copies. It stays the same as long as that node exists, because a copy
// cannot combine the archives of two nodes.
func (o *ArchiveInstallOptions) copySource(in *installation, p *jobPlan) string {
	oldest := in.nodes[0] // if the cluster had only one node, its archive is in the copy
	if p.before == nil || len(p.before.Nodes) == 0 {
		return oldest
	}

	source := p.before.Nodes[0]
	if slices.Contains(in.nodes, source) {
		return source
	}
	if archivepods.NormalURL(p.before.To) == archivepods.NormalURL(p.job.To) {
		o.Say("%s has left the cluster, so the CronJob now copies the archive of %s. Except after a rebuild, that needs an empty location: --copy-to URL", source, oldest)
	}
	return oldest
}

// describe sets the job without its credentials: the requested one, or else the installed one.
func (p *jobPlan) describe(url string) error {
	f := p.flags
	job := archivepods.Job{Kind: f.kind, URL: url, Schedule: f.kind.DefaultSchedule()}
	switch {
	case f.remove:
		return nil
	case p.before == nil && !f.given():
		return nil
	case f.requested():
		job.To = f.to
		job.Policy = f.policy.Args()
		job.GiveUp = f.policy.GiveUp // recordPolicy removes it, unless the job has to record the policy
		job.ID = archive.ManifestJob // recordPolicy replaces the ID
	case p.before == nil:
		return fmt.Errorf("%s is missing: --%s and --%s only configure its CronJob", f.request(), f.flag("schedule"), f.flag("secret"))
	case archivepods.NormalURL(p.before.URL) != archivepods.NormalURL(url): // its policy was not meant for this archive
		return output.WithHint(fmt.Errorf("nothing was changed: a CronJob runs archive %s for the previous archive, %s", f.kind, p.before.URL),
			"add %s to run it for %s instead, or --no-%s to remove it", f.request(), url, f.kind)
	default:
		job.To = p.before.To
		job.Policy = p.before.Policy
		job.GiveUp = p.before.GiveUp
		job.ID = cmp.Or(p.before.ID, archive.InheritedJob)
	}

	if p.before != nil {
		job.Schedule = p.before.Schedule
	}
	job.Schedule = cmp.Or(f.schedule, job.Schedule)
	p.job = &job
	return nil
}

// change returns what happens to a job that was installed before, or "" if the user has requested the same again.
func (p *jobPlan) change() string {
	switch {
	case p.before == nil:
		return ""
	case p.job == nil:
		return fmt.Sprintf("removed the CronJob that ran %s", jobCommand(p.before))
	case !p.flags.requested():
		return fmt.Sprintf("the CronJob still runs %s. To remove it, install again with --no-%s", jobCommand(p.job), p.job.Kind)
	case jobCommand(p.job) != jobCommand(p.before):
		return fmt.Sprintf("the CronJob now runs %s instead of %s", jobCommand(p.job), jobCommand(p.before))
	}
	return ""
}

// jobCommand returns the command of a job, for a message.
func jobCommand(j *archivepods.Job) string {
	return output.Joined(" ", "archive", string(j.Kind), j.URL, j.To, strings.Join(j.Policy, " "))
}

// checkJobs returns the error with which the API server would refuse a job, before the archivers are changed.
func checkJobs(ctx context.Context, cluster archivepods.JobCluster, plans []*jobPlan, cfg archivepods.Config) error {
	for _, p := range plans {
		if p.job == nil {
			continue
		}
		err := cluster.Check(ctx, *p.job, cfg)
		if apierrors.IsInvalid(err) {
			err = exitcode.Usage(err)
		}
		if err != nil {
			return fmt.Errorf("nothing was installed: %w", err)
		}
	}
	return nil
}

// applyJobs installs and removes the jobs, and returns the states that the cluster reports afterwards.
func (o *ArchiveInstallOptions) applyJobs(ctx context.Context, in *installation) (states []archivepods.JobState, err error) {
	for _, p := range in.plans {
		if err := o.recordPolicy(ctx, in, p); err != nil {
			return nil, fmt.Errorf("the archivers are installed, but for the CronJob %s, %w", p.flags.kind.Name(), err)
		}
		if p.job != nil {
			err = in.jobs.Apply(ctx, *p.job, in.Config)
		} else {
			_, err = in.jobs.Remove(ctx, p.flags.kind)
		}
		if err != nil {
			return nil, output.WithHint(fmt.Errorf("the archivers are %w %w", archivers.ErrUnwell, err), "fix that, and install again")
		}
		o.Say("%s", p.change())
	}

	if !slices.ContainsFunc(in.plans, func(p *jobPlan) bool { return p.job != nil }) {
		return nil, nil
	}
	if states, err = in.jobs.States(ctx, time.Now()); err != nil {
		return nil, output.WithHint(fmt.Errorf("the archivers and CronJobs are %w the state of the CronJobs cannot be read: %w", archivers.ErrUnwell, err), "try again: %s", hint.Plugin("archive status").For(o))
	}
	return states, nil
}
