package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/archivers"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/statefulset"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// noJobsInSet is why the retention of a StatefulSet's archive is not known.
const noJobsInSet = "no CronJob is installed for a StatefulSet, so run archive prune regularly"

// validateForSet reports the flags that cannot work with --statefulset.
func (o *ArchiveInstallOptions) validateForSet() error {
	switch directory, _ := bucket.Directory(o.URL); { // describe reports an invalid URL
	case o.StatefulSet.Target == "":
		return nil
	case o.prune.given() || o.copy.given():
		return errors.New("the CronJobs of --keep and --copy-to are for a control plane: with --statefulset, run archive prune and archive copy yourself")
	case directory != "":
		return fmt.Errorf("%s is a directory: with --statefulset, give the URL of a bucket, such as s3://backups/prod", o.URL)
	case o.metricsGiven() && o.Metrics != podMetrics:
		return errors.New("with --statefulset, --metrics is always " + podMetrics + ", at the address of the archiver's pod")
	}
	return nil
}

// podMetrics is the address of a StatefulSet's archiver in its pod. The kubelet must reach it for the readiness probe.
const podMetrics = ":9379"

// installInSet installs the archiver of a StatefulSet, and waits until it archives.
func (o *ArchiveInstallOptions) installInSet(ctx context.Context) error {
	o.Metrics, o.StatefulSet.Image = podMetrics, o.Image
	cfg, err := o.describe()
	if err != nil {
		return err
	}
	if o.Image == "" { // a Deployment cannot wait for a copy of the program
		if o.StatefulSet.Image, err = cli.ReleaseImage(); err != nil {
			return err
		}
	}
	set, err := o.OpenStatefulSet(ctx)
	if err != nil {
		return err
	}
	cfg.Pod = set.ArchiverPod()
	if cfg.Image = cfg.Pod.Spec.Containers[0].Image; o.DryRun == "client" {
		return o.dryRun(ctx, cfg)
	}
	f := cli.Fleet(o.ClusterOptions, &fleet.Nodes{})
	in, err := archivers.PlanForSet(ctx, f, set.Archiver(), cfg)
	if err != nil {
		return err
	}
	if err := o.useSecrets(ctx, &in.Config, in.Before); err != nil {
		return err
	}
	if err := o.checkSecret(ctx, in.Cluster, set.Namespace); err != nil {
		return err
	}
	if err := o.probeStores(ctx, in.Cluster, in.Config, nil); err != nil {
		return err
	}
	return o.install(ctx, &installation{Installation: in}, f)
}

// openArchiver returns the archiver of the StatefulSet in the flags, which may have been deleted.
func openArchiver(o *cli.ClusterOptions) (statefulset.Archiver, error) {
	config, target, err := o.StatefulSetTarget()
	if err != nil {
		return statefulset.Archiver{}, err
	}
	return statefulset.OpenArchiver(config, target)
}

// objectsInSet returns the client for the objects of a StatefulSet's archiver.
func objectsInSet(o *cli.ClusterOptions) (*archivepods.Cluster, error) {
	a, err := openArchiver(o)
	if err != nil {
		return nil, err
	}
	return a.Objects()
}

// askInSet prints the state of a StatefulSet's archive. It starts no work pod.
func (o *ArchiveStatusOptions) askInSet(ctx context.Context) error {
	a, err := openArchiver(o.ClusterOptions)
	if err != nil {
		return err
	}
	state, err := a.State(ctx)
	if err != nil {
		return err
	}
	if state == nil {
		return output.WithHint(fmt.Errorf("%s has no archiver", o.StatefulSet.Target), "to archive it: %s", o.Command("archive install URL"))
	}
	s := &archiveStatus{
		TypeMeta: cli.Kind("ArchiveStatus"), Status: *archivers.StatusOfSet(state.URL, state.Status, time.Now().UTC().Truncate(time.Second)),
		program: o.Program, flags: o.Way(), setLogs: a.Logs()(o.Hints()),
	}
	s.JobsUnknown = noJobsInSet
	s.estimate(s.URL, s.sample())
	return o.Print(o.Streams.Out, s)
}

// removeInSet removes the archiver of a StatefulSet.
func (o *ArchiveRemoveOptions) removeInSet(ctx context.Context) error {
	a, err := openArchiver(o.ClusterOptions)
	if err != nil {
		return err
	}
	objects, err := a.Objects()
	if err != nil {
		return err
	}
	if err := cli.Confirm(ctx, o.Streams, o.Yes, "Stop archiving "+o.StatefulSet.Target+"? Changes that are not stored yet, and later ones, can be lost."); err != nil {
		return err
	}
	removed, err := objects.Remove(ctx)
	if err != nil {
		return a.Explain(err)
	}
	return o.PrintDone(o.Streams, "the archiver is removed", archiveRemoved{cli.Kind("ArchiveRemoved"), jsonfield.List(removed)})
}
