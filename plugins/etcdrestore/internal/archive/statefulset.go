package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// noJobsInSet is why the retention of a StatefulSet's archive is not known.
const noJobsInSet = "no CronJob is installed for a StatefulSet, so run archive prune regularly"

func (inSet) validate(o *ArchiveInstallOptions) error {
	directory, _ := bucket.Directory(o.URL) // describe reports an invalid URL
	switch {
	case o.prune.given() || o.copy.given():
		return errors.New("the CronJobs of --keep and --copy-to are for a control plane: with --statefulset, run archive prune and archive copy yourself")
	case directory != "":
		return fmt.Errorf("%s is a directory: with --statefulset, give the URL of a bucket, such as s3://backups/prod", o.URL)
	case o.own.Changed("metrics") && o.Metrics != podMetrics:
		return errors.New("with --statefulset, --metrics is always " + podMetrics + ", at the address of the archiver's pod")
	}
	return nil
}

// podMetrics is the address of a StatefulSet's archiver in its pod. The kubelet must reach it for the readiness probe.
const podMetrics = ":9379"

func (inSet) describe(ctx context.Context, o *ArchiveInstallOptions) (archivepods.Config, error) {
	o.Metrics = podMetrics
	o.StatefulSet.Image = o.Image
	cfg, err := o.describe()
	if err == nil && o.Image == "" { // a Deployment cannot wait for a copy of the program
		o.StatefulSet.Image, err = cli.ReleaseImage()
	}
	if err != nil {
		return cfg, err
	}

	set, err := o.OpenStatefulSet(ctx)
	if err != nil {
		return cfg, err
	}
	cfg.Pod = set.ArchiverPod()
	cfg.Image = cfg.Pod.Spec.Containers[0].Image
	return cfg, nil
}

func (o inSet) plan(ctx context.Context, cfg archivepods.Config) (*installation, error) {
	set := o.StatefulSet.Set()
	in, err := archivers.PlanForSet(ctx, cli.Fleet(o.ClusterOptions, nil), set.Archiver(), cfg)
	return &installation{Installation: in, namespace: set.Namespace, set: set.String(), noJobs: noJobsInSet}, err
}

// openArchiver returns the archiver of the StatefulSet in the flags, which may have been deleted.
func openArchiver(o *cli.ClusterOptions) (statefulset.Archiver, error) {
	config, target, err := o.StatefulSetTarget()
	if err != nil {
		return statefulset.Archiver{}, err
	}
	return statefulset.OpenArchiver(config, target)
}

func (o inSet) objects() (*archivepods.Cluster, error) {
	a, err := openArchiver(o.ClusterOptions)
	if err != nil {
		return nil, err
	}
	return a.Objects()
}

// status starts no work pod.
func (inSet) status(ctx context.Context, o *ArchiveStatusOptions) (*archiveStatus, error) {
	a, err := openArchiver(o.ClusterOptions)
	if err != nil {
		return nil, err
	}

	state, err := a.State(ctx)
	if err != nil {
		return nil, err
	}
	if state == nil {
		return nil, output.WithHint(fmt.Errorf("%s has no archiver", o.StatefulSet.Target), "to archive it: %s", hint.Plugin("archive install", "URL").For(o))
	}

	s := &archiveStatus{
		TypeMeta: cli.Kind("ArchiveStatus"), Status: *archivers.StatusOfSet(state.URL, state.Status, time.Now().UTC().Truncate(time.Second)),
		setLogs: a.Logs().For(o),
	}
	s.JobsUnknown = noJobsInSet
	if state.URL != "" {
		s.Backups = []listedBackup{listWithin(ctx, &cli.NodeArchives{Access: &o.Archives}, state.URL)}
	}
	return s, nil
}

func (o inSet) remove(ctx context.Context, yes bool) ([]string, error) {
	a, err := openArchiver(o.ClusterOptions)
	if err != nil {
		return nil, err
	}
	objects, err := a.Objects()
	if err != nil {
		return nil, err
	}
	if err := cli.Confirm(ctx, o.Streams, yes, "Stop archiving "+o.StatefulSet.Target+"? Changes that are not stored yet, and later ones, can be lost."); err != nil {
		return nil, err
	}
	removed, err := objects.Remove(ctx)
	return removed, a.Explain(err)
}
