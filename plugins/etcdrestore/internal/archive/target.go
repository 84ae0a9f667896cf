package archive

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// target contains the steps of the archive commands that differ between hosts and a StatefulSet.
type target interface {
	// validate reports the flags of archive install that cannot work.
	validate(*ArchiveInstallOptions) error
	// describe returns the archivers that the flags ask for.
	describe(context.Context, *ArchiveInstallOptions) (archivepods.Config, error)
	// plan connects to the cluster, and reads the installed archivers.
	plan(context.Context, archivepods.Config) (*installation, error)
	// objects returns the client for the objects of the archivers.
	objects() (*archivepods.Cluster, error)
	status(context.Context, *ArchiveStatusOptions) (*archiveStatus, error)
	// remove asks unless yes is set, and returns the objects that it has removed.
	remove(ctx context.Context, yes bool) ([]string, error)
}

// The targets. The methods of onHosts are next to their commands.
type (
	onHosts struct{ *cli.ClusterOptions }
	inSet   struct{ *cli.ClusterOptions }
)

func targetOf(o *cli.ClusterOptions) target { return cli.ForTarget[target](o, onHosts{o}, inSet{o}) }
