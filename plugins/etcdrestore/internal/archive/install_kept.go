package archive

import (
	"context"
	"reflect"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// keepLayout is the part of keepInstalled for the image, the encryption, and whether each node has its own archive. It
// returns the flags that it has kept.
func (o *ArchiveInstallOptions) keepLayout(in *installation) (kept []string, err error) {
	before := in.Before
	in.Config.PerNode = before.PerNode
	if in.set == "" && o.keepsImage(before) {
		o.Image = before.Image
		in.Config.Image = before.Image
		kept = append(kept, "--image "+o.Image)
	}

	if before.Unencrypted && !o.own.Changed("unencrypted") && o.Archives.KeyFile == "" {
		o.Unencrypted = true
		in.Config.Encrypted = false
		kept = append(kept, "--unencrypted")
	}
	if err := o.validatePKI(); err != nil {
		return nil, exitcode.Usage(err)
	}
	return kept, nil
}

// continues reports whether archivers are installed for the same URL.
func (o *ArchiveInstallOptions) continues(before archivepods.Installation) bool {
	return before.Exists && archivepods.NormalURL(before.URL) == archivepods.NormalURL(o.URL)
}

// keepsImage reports whether the archivers keep their image.
func (o *ArchiveInstallOptions) keepsImage(before archivepods.Installation) bool {
	return before.Image != "" && o.Image == "" && !slices.Contains(o.removed, "image")
}

// keepImageOfSet takes the image of a StatefulSet's archiver, because its pod is described before the installation is read. The
// image of a release is the default there, which follows this program.
func (o *ArchiveInstallOptions) keepImageOfSet(ctx context.Context, t target) {
	if o.StatefulSet.Target == "" || o.DryRun == dryRunClient || o.Image != "" {
		return
	}
	cluster, err := t.objects()
	if err != nil {
		return // the next steps get the same error, and explain it
	}

	before, _ := cluster.Installation(ctx)
	if o.continues(before) && o.keepsImage(before) && !cli.IsReleaseImage(before.Image) {
		o.Image = before.Image
		o.Say("the archiver keeps --image %s", o.Image)
	}
}

// hasChanged reports whether the archivers or their CronJobs differ from those before the installation. In doubt, they do.
func (in *installation) hasChanged(ctx context.Context) bool {
	now, err := in.Cluster.Installation(ctx)
	if err != nil || !now.Equal(in.Before) {
		return true
	}

	return slices.ContainsFunc(in.plans, func(p *jobPlan) bool {
		job, err := in.jobs.Installed(ctx, p.flags.kind)
		return err != nil || !reflect.DeepEqual(job, p.before)
	})
}
