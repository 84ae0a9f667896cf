package archive

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchiveRemove returns the command "archive remove".
func NewCmdArchiveRemove(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveRemoveOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams, Pods: cli.PodOptions{Clients: true}}}
	cmd := &cobra.Command{
		Use:         "remove",
		Aliases:     []string{"uninstall"},
		Short:       "Stop archiving this cluster",
		Annotations: map[string]string{cli.AnnotationCluster: "", cli.AnnotationNeverLocal: ""},
		Long: `Removes the archivers, their Secret, their binary, /var/lib/etcd-archive, and
the prune and copy CronJobs. Changes that are not uploaded yet stay on the
nodes. The archive itself is not changed.

With --statefulset, it removes that StatefulSet's archiver and its Secret.
Changes that are not uploaded before the pod stops are not archived.`,
		Example: `  kubectl etcd-restore archive remove`,
		Args:    command.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return command.Run(cmd, o) },
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveRemoveOptions contains the flags of archive remove.
type ArchiveRemoveOptions struct {
	*cli.ClusterOptions
	Yes bool
}

// AddFlags adds the flags to fs.
func (o *ArchiveRemoveOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
}

// Run removes the archivers.
func (o *ArchiveRemoveOptions) Run(ctx context.Context) error {
	removed, err := targetOf(o.ClusterOptions).remove(ctx, o.Yes)
	if err != nil {
		return err
	}
	return o.PrintDone(o.Streams, "the archivers are removed", archiveRemoved{cli.Kind("ArchiveRemoved"), notation.ListField(removed)})
}

func (o onHosts) remove(ctx context.Context, yes bool) ([]string, error) {
	config, err := archiversConfig(o.ClusterOptions)
	if err != nil {
		return nil, err
	}
	cluster, err := archivepods.Connect(cli.ForManyRequests(config))
	if err != nil {
		return nil, err
	}

	if err := cli.Confirm(ctx, o.Streams, yes, "Stop archiving this cluster? Later changes can be lost."); err != nil {
		return nil, err
	}

	if err := cli.AwaitServer(ctx, config); err != nil {
		return nil, err
	}
	jobs, err := cli.ConnectJobs(config)
	if err != nil {
		return nil, err
	}

	removed, err := archivers.Remove(ctx, cli.Fleet(o.ClusterOptions, nil), cluster, jobs)
	if err != nil {
		return nil, cli.PlainError(config.Host, err)
	}
	o.removeFiles(ctx)
	return removed, nil
}

// removeFiles removes the files of the archivers from the nodes.
func (o onHosts) removeFiles(ctx context.Context) {
	nodes, err := cli.Open(ctx, o.ClusterOptions)
	if err != nil {
		o.Say("warning: the nodes still have %s, and the archivers' program in %s: %v", inventory.Spool, transport.Dir, err)
		return
	}
	defer o.Disconnect(nodes.Nodes)
	archivers.RemoveFiles(ctx, nodes, output.Size)
}

// archiveRemoved is the output of archive remove -o json.
type archiveRemoved struct {
	cli.TypeMeta
	Removed []string `json:"removed"` // as kind/name, in kube-system or in the namespace of the StatefulSet
}

func (r archiveRemoved) Words() string {
	if len(r.Removed) == 0 {
		return "no archivers were installed\n"
	}
	return "removed " + strings.Join(r.Removed, ", ") + "; the archive is unchanged\n"
}
