package cluster

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdCleanup returns the command "cleanup".
func NewCmdCleanup(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &CleanupOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:         "cleanup",
		Short:       "Clean up after a crash: helper pods, static pods, uploads",
		Annotations: map[string]string{cli.AnnotationCluster: ""},
		Long: `Removes what a crashed workstation has left on the nodes, and the copies of this
program. The restore records and the old etcd data are kept. On this machine, it
removes the snapshots of "undo live" and the downloads from archives.

Nothing is removed from the nodes while another workstation is connected to
them, or while a restore or rejoin is unfinished on any node.`,
		Example: `  kubectl etcd-restore cleanup

  # With the API server down
  kubectl etcd-restore cleanup --ssh root@cp1,root@cp2,root@cp3`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// CleanupOptions contains the flags of cleanup.
type CleanupOptions struct{ *cli.ClusterOptions }

// Run removes the leftovers and reports them.
func (o *CleanupOptions) Run(ctx context.Context) error {
	o.Archives.RemoveDownloads()
	removed, err := undo.RemoveHistoryFiles()
	for _, path := range removed {
		o.Say("removed %s", path)
	}
	return errors.Join(err, o.cleanNodes(ctx))
}

func (o *CleanupOptions) cleanNodes(ctx context.Context) error {
	var removePods func() ([]helperpod.Swept, error)
	var listErr error
	if len(o.SSH) == 0 && !o.Local {
		cluster, err := o.Cluster()
		if err != nil {
			return err
		}
		removePods, listErr = cluster.Sweep(ctx)
	}

	nodes, err := cli.Open(ctx, o.ClusterOptions)
	if err != nil {
		return errors.Join(listErr, err)
	}
	cleaned, err := nodes.Clean(ctx, removePods)
	return errors.Join(listErr, err, nodes.Close(), o.PrintDone(o.Streams, "the nodes are clean", cleanupReport{cli.Kind("Cleanup"), cleaned}))
}

// cleanupReport is the output of cleanup -o json.
type cleanupReport struct {
	cli.TypeMeta
	fleet.Cleanup
}

func (r cleanupReport) Words() string {
	var p output.Page
	if len(r.HelperPods) > 0 {
		p.Line("removed helper pods:")
	}
	for _, h := range r.HelperPods {
		p.Raw("  " + output.Clean(h.Name+" on "+h.Node))
	}
	for _, n := range r.Nodes {
		printCleanup(&p, n)
	}
	return p.String()
}

// printCleanup adds one line for each path. Paths are not wrapped, because the name of an upload fills a line.
func printCleanup(p *output.Page, n fleet.NodeCleanup) {
	switch {
	case n.Error != "":
		p.Fold(output.Clean(n.Node)+": ", "  ", n.Error)
	case len(n.Jobs)+len(n.Files) == 0:
		p.Line("%s: nothing left behind", n.Node)
	}

	if len(n.Jobs) > 0 {
		p.Line("%s: removed the static pods of", n.Node)
	}
	for _, job := range n.Jobs {
		p.Raw("  " + output.Clean(job))
	}

	if len(n.Files) > 0 {
		p.Line("%s: removed", n.Node)
	}
	for _, file := range n.Files {
		p.Raw("  " + output.Clean(file))
	}
}
