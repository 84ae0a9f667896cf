package cluster

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/internal/archivejobs"
	"github.com/etcd-restore/etcd-restore/pkg/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/archiverstatus"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchiveRemove returns the command "archive remove".
func NewCmdArchiveRemove(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &ArchiveRemoveOptions{ClusterOptions: &shared.ClusterOptions{Options: opts, Streams: streams, Pods: shared.PodOptions{Clients: true}}}
	cmd := &cobra.Command{
		Use:         "remove",
		Aliases:     []string{"uninstall"},
		Short:       "Stop archiving this cluster",
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Long: `Stop archiving this cluster: remove the archivers, their Secret, their program
and /var/lib/etcd-archive, and the CronJobs that prune and copy the archive.
Changes that are not stored in the archive yet stay on the nodes. The archive
itself is not changed.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Interrupted),
		Example: `  kubectl etcd-restore archive remove`,
		Args:    command.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return command.Run(cmd, o) },
	}
	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveRemoveOptions contains the flags of archive remove.
type ArchiveRemoveOptions struct {
	*shared.ClusterOptions
	Yes bool
}

// AddFlags adds the flags to fs.
func (o *ArchiveRemoveOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask")
}

// Run removes the archivers.
func (o *ArchiveRemoveOptions) Run(ctx context.Context) error {
	config, err := archiversConfig(o.ClusterOptions)
	if err != nil {
		return err
	}
	cluster, err := archivepods.Connect(shared.ForManyRequests(config))
	if err != nil {
		return err
	}
	if err := shared.Confirm(ctx, o.Streams, o.Yes, "Stop archiving this cluster? Later changes can be lost."); err != nil {
		return err
	}
	if err := shared.AwaitServer(ctx, config); err != nil {
		return err
	}
	jobs, err := o.removeJobs(ctx, config) // first, because a job would continue to delete from an archive that no longer grows
	if err != nil {
		return shared.PlainError(config.Host, err)
	}
	removed, err := cluster.Remove(ctx)
	if err != nil {
		return shared.PlainError(config.Host, err)
	}
	removed = append(removed, jobs...)
	o.removeFiles(ctx)
	return o.PrintDone(o.Streams, "the archivers are removed", archiveRemoved{shared.Kind("ArchiveRemoved"), jsonfield.List(removed)})
}

// removeJobs removes the CronJobs, and returns the deleted objects.
func (o *ArchiveRemoveOptions) removeJobs(ctx context.Context, config *rest.Config) (all []string, err error) {
	cluster, err := connectJobs(config)
	if err != nil {
		return nil, err
	}
	for _, kind := range archivejobs.Kinds() {
		removed, err := cluster.Remove(ctx, kind)
		if apierrors.IsForbidden(err) { // removing archivers needs no permission for CronJobs
			o.Say("warning: if the CronJob %s or its Secret exists, it was not removed: %v", kind.Name(), err)
		} else if err != nil {
			return nil, err
		}
		all = append(all, removed...)
	}
	return all, nil
}

// removeFiles removes the files of the archivers from the nodes.
func (o *ArchiveRemoveOptions) removeFiles(ctx context.Context) {
	nodes, err := connect(ctx, o.ClusterOptions)
	if err != nil {
		o.Say("warning: the nodes still have %s, and the archivers' program in %s: %v", archiverstatus.Spool, transport.Dir, err)
		return
	}
	defer o.Leave(nodes)
	defer o.Waiting("the archivers to end")()
	waiting, errs := askAll[int64](ctx, nodes.All, "node", "archiver", "--remove")
	for _, n := range nodes.Failed {
		o.Say("warning: %s still has %s: %v", n.Name, archiverstatus.Spool, n.Err)
	}
	for i, n := range nodes.All {
		switch {
		case errs[i] != nil:
			o.Say("warning: %s still has %s: %v", n.Name(), archiverstatus.Spool, errs[i])
		case waiting[i] > 0:
			o.Say("warning: %s still has %s of changes in %s that are not in the archive. If you do not need them, remove that directory", n.Name(), output.Size(waiting[i]), archiverstatus.Spool)
		}
	}
}

// archiveRemoved is the output of archive remove -o json.
type archiveRemoved struct {
	shared.TypeMeta
	Removed []string `json:"removed"` // as kind/name, in kube-system
}

func (r archiveRemoved) Words() string {
	if len(r.Removed) == 0 {
		return "no archivers were installed\n"
	}
	return "removed " + strings.Join(r.Removed, ", ") + "; the archive is unchanged\n"
}
