package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
)

// scheduledBackup describes the archivers and CronJobs of a cluster before a restore. These objects are in etcd, so
// a snapshot from before their installation removes them.
type scheduledBackup struct {
	url     string
	jobs    []archivepods.JobKind
	install hint.Command // installs all of it again
	exact   bool         // the API server has reported the settings, so install has all of them
	program string       // path of the archivers' program on the nodes; only with exact
	removal string       // the effect of the restore on it; "": none, or it is not known
}

// scheduledTimeout limits each attempt to read the settings, which must not delay a restore.
const scheduledTimeout = 10 * time.Second

// findScheduled returns the scheduled backup, or nil if no archivers run in pods.
func (r *plannedRestore) findScheduled(ctx context.Context, access *archivecmd.Access) *scheduledBackup {
	status := archivers.StatusOf(r.Plane)
	if status == nil || !status.Nodes[0].Pod || status.URL == "" {
		return nil
	}

	b := &scheduledBackup{url: status.URL}
	if k := r.Plane.Kubernetes; k != nil && !k.Unproven {
		is, jobs, err := readInstalled(ctx, r.cluster)
		if err == nil && is.Exists {
			b.exact = true
			b.program = is.Program
			b.install = is.Command(jobs)
			b.jobs = kindsOf(jobs)
		}
	}
	if !b.exact {
		r.readRecorded(ctx, access, b, status)
	}

	b.removal = r.removalOf(ctx, b)
	return b
}

// readInstalled asks the API server for the archivers and their jobs.
func readInstalled(ctx context.Context, o *cli.ClusterOptions) (is archivepods.Installation, jobs []archivepods.Job, err error) {
	config, err := o.RESTConfig()
	if err != nil {
		return is, nil, err
	}
	pods, err := archivepods.Connect(cli.ForManyRequests(config))
	if err != nil {
		return is, nil, err
	}
	crons, err := cli.ConnectJobs(config)
	if err != nil {
		return is, nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, scheduledTimeout)
	defer cancel()
	if is, err = pods.Installation(ctx); err != nil {
		return is, nil, err
	}
	jobs, err = crons.All(ctx)
	return is, jobs, err
}

func kindsOf(jobs []archivepods.Job) (kinds []archivepods.JobKind) {
	for _, j := range jobs {
		kinds = append(kinds, j.Kind)
	}
	return kinds
}

// readRecorded takes the settings from the archive and the archivers, for a cluster without an API server.
func (r *plannedRestore) readRecorded(ctx context.Context, access *archivecmd.Access, b *scheduledBackup, status *archivers.Status) {
	ctx, cancel := context.WithTimeout(ctx, scheduledTimeout)
	defer cancel()
	archives := &cli.NodeArchives{Access: access, Fleet: r.fleet, Plane: r.Plane}
	defer archives.Close()

	b.install = hint.Plugin("archive install", b.url)
	if a, err := archives.Open(ctx, r.Plane.KnownBackups()[0].CopySource()); err == nil {
		if policy, byJob, _ := archivecmd.RecordedPolicy(ctx, a); byJob && !policy.IsZero() {
			b.install = policy.AddTo(b.install, "")
			b.jobs = []archivepods.JobKind{archivepods.PruneJob}
		}
	}

	hasPKI := status.PKI != nil && status.PKI.State != archivers.PKIMissing
	encrypted := slices.ContainsFunc(status.Nodes, func(n archivers.Archiver) bool { return n.Encrypted || n.Until == nil })
	hasKeeper := slices.ContainsFunc(status.Nodes, func(n archivers.Archiver) bool { return n.Keeper != nil })
	b.install = b.install.When(hasPKI || hasKeeper, "keep-pki").When(!encrypted, "unencrypted")
}

// removalOf returns the effect of the restore on the scheduled backup, or "".
func (r *plannedRestore) removalOf(ctx context.Context, b *scheduledBackup) string {
	if r.source.Loan != nil { // the data of a member
		return ""
	}
	if r.source.OnNode() {
		return "if the snapshot is from before archive install, the restore removes the scheduled backup to " + b.url
	}

	file, err := r.source.File.Again()
	if err != nil {
		return ""
	}
	defer file.Close()
	view, err := file.Keyspace()
	if err != nil {
		return ""
	}

	stored, err := archivepods.InSnapshot(ctx, view)
	if err != nil { // the checks report a damaged snapshot
		return ""
	}
	return b.replacedBy(stored)
}

// replacedBy returns the effect on the backup if the cluster gets the objects of a snapshot, or "".
func (b *scheduledBackup) replacedBy(stored archivepods.Stored) string {
	all := "the scheduled backup to " + b.url
	switch lost := b.jobsBesides(stored.Jobs); {
	case !stored.Archivers:
		return "the restore removes " + all + ", because the snapshot is from before archive install"
	case stored.URL != "" && !b.hasURL(stored.URL):
		return "the restore removes " + all + ", because the archivers in the snapshot write to " + stored.URL
	case b.lacksProgram(stored.Program):
		return "the restore stops " + all + ", because the archivers in the snapshot need a program that a later archive install has removed"
	case len(lost) > 0:
		return "the restore removes a part of " + all + ": the snapshot has no CronJob for archive " + notation.List(lost)
	}
	return ""
}

func (b *scheduledBackup) hasURL(url string) bool {
	return archivepods.NormalURL(url) == archivepods.NormalURL(b.url)
}

// lacksProgram reports whether the nodes no longer have a program of archivers. archive install keeps only the newest one.
func (b *scheduledBackup) lacksProgram(path string) bool {
	return path != "" && b.program != "" && path != b.program
}

// jobsBesides returns the kinds of jobs that the backup has, and that are not in kept.
func (b *scheduledBackup) jobsBesides(kept []archivepods.JobKind) (names []string) {
	for _, kind := range b.jobs {
		if !slices.Contains(kept, kind) {
			names = append(names, string(kind))
		}
	}
	return names
}

// warning returns the text for the question before a restore, or "". b may be nil.
func (b *scheduledBackup) warning() string {
	if b == nil || b.removal == "" {
		return ""
	}
	return b.removal + ". The command that brings it back is printed afterwards"
}

// isRemoved reports whether the restored cluster lacks the backup, or has other settings for it. b may be nil.
func (b *scheduledBackup) isRemoved(ctx context.Context, o *cli.ClusterOptions) bool {
	if b == nil {
		return false
	}
	is, jobs, err := readInstalled(ctx, o)
	if err != nil {
		return b.removal != ""
	}
	otherSettings := b.exact && is.Command(jobs).String() != b.install.String()
	restored := archivepods.Stored{Archivers: is.Exists, Jobs: kindsOf(jobs), URL: is.URL, Program: is.Program}
	return otherSettings || b.replacedBy(restored) != ""
}
