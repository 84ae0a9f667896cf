package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

const fromHelp = `FROM can also be NODE:/DIRECTORY, which is read through a helper pod or --ssh.
Without FROM, the command copies the archive that is installed in the cluster.
If each node has its own, it takes the one from which TO was copied before. The
--keep flags delete data, so they need FROM.`

// NewCmdArchiveCopy returns the command "archive copy".
func NewCmdArchiveCopy(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveCopyOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams, Pods: cli.PodOptions{Clients: true}}}
	cmd := &cobra.Command{
		Use:         "copy [FROM] TO",
		Short:       "Copy an archive incrementally to a second location",
		Long:        strings.TrimSpace(archivecmd.CopyHelp()) + "\n\n" + fromHelp,
		Example:     archivecmd.CopyExample("kubectl etcd-restore"),
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.Itself: "", archivecmd.OnNodes: "", cli.AnnotationNeverLocal: ""},
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return oneURL(cmd, args)
			}
			if err := o.SetArgs(args); err != nil {
				return command.UsageError(cmd, err)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			last := len(args) - 1
			if o.From, err = urlOrInstalled(cmd.Context(), streams, opts, args[:last]); err != nil {
				return err
			}

			o.To = args[last]
			o.installed = last == 0
			if o.installed && !o.Policy.IsZero() {
				return deletesOnlyWithURL(hint.Archive("copy", o.From, o.To), o.Policy.Args())
			}
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveCopyOptions contains the flags of archive copy. The command only connects to the nodes if FROM is on one.
type ArchiveCopyOptions struct {
	*cli.ClusterOptions
	archivecmd.Copy

	installed bool // FROM is the URL that the archivers have
}

// AddFlags adds the flags to fs.
func (o *ArchiveCopyOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.Copy.AddFlags(fs)
	o.Archives.Writing.AddFlags(fs)
}

// Validate reports invalid and conflicting flags.
func (o *ArchiveCopyOptions) Validate() error {
	if notation.IsNodePath(o.To) {
		return fmt.Errorf("%s is on a node: TO must be a bucket, or a directory of this machine", o.To)
	}
	if err := o.Copy.Validate(); err != nil {
		return err
	}
	return o.ClusterOptions.Validate()
}

// Run copies the archive, and prunes the copy with --keep.
func (o *ArchiveCopyOptions) Run(ctx context.Context) error {
	installedOnNodes := o.installed && cli.OnlyOnNodes(o.From)
	onNodes := notation.IsNodePath(o.From) || installedOnNodes
	if !onNodes {
		return o.run(ctx)
	}

	nodes, err := cli.Open(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer o.Disconnect(nodes.Nodes)

	node, path, err := o.source(ctx, nodes)
	if err != nil {
		return err
	}

	directory, at := openOnNode(node, path)
	defer directory.Close()
	o.From = at.String()
	o.Archives.Attach(directory)
	return o.run(ctx)
}

// source returns the node with FROM, and the path there.
func (o *ArchiveCopyOptions) source(ctx context.Context, nodes *fleet.Fleet) (node transport.Node, path string, err error) {
	plane, err := nodes.Survey(ctx, fleet.SurveyRequest{})
	if err != nil {
		return nil, "", err
	}

	if known := plane.KnownBackups(); o.installed && len(known) > 0 && len(known[0].Archives) > 0 {
		if o.From, err = o.fixedSource(ctx, &cli.NodeArchives{Access: &o.Archives, Fleet: nodes, Plane: plane}, known[0]); err != nil {
			return nil, "", err
		}
		o.Say("using %s", o.From)
	}

	node, path, err = nodeFor(nodes, plane, o.From)
	if err == nil && node == nil {
		err = output.WithHint(errNoArchive, "give a node with the directory as FROM: NODE:%s", archivepods.NormalURL(o.From))
	}
	return node, path, err
}

// fixedSource returns the one of the nodes' archives from which TO was copied, or else the source for a new copy.
func (o *ArchiveCopyOptions) fixedSource(ctx context.Context, archives *cli.NodeArchives, known inventory.KnownBackup) (string, error) {
	defer archives.Close()
	if !known.Usable() {
		return "", known.Err()
	}

	to, err := o.Archives.ForDestination(known.Location, o.To).Place(ctx, o.To)
	if err != nil {
		return "", err
	}
	byNode := slices.SortedFunc(slices.Values(known.Current()), func(a, b inventory.NodeArchive) int { return cmp.Compare(a.Node, b.Node) })
	var related []inventory.NodeArchive
	for _, a := range byNode {
		from, err := archives.Open(ctx, a.Location)
		if err != nil {
			return "", err
		}
		shares, _ := from.SharesLine(ctx, to) // the copy reports why it cannot read one of them
		if shares {
			related = append(related, a)
		}
	}

	// After a rebuild, all nodes have the earlier timelines of the copy.
	end, _ := to.Outline(ctx)
	if i := slices.IndexFunc(related, func(a inventory.NodeArchive) bool { return a.Line == end.Line }); i >= 0 {
		return related[i].Location, nil
	}
	if len(related) > 0 {
		return related[0].Location, nil
	}
	return known.CopySource(), nil
}

func (o *ArchiveCopyOptions) run(ctx context.Context) error {
	copied, err := o.Copy.Run(ctx, &o.Archives)
	if err != nil {
		return err
	}
	return cmp.Or(o.PrintDone(o.Streams, "copied the archive", archiveCopied{cli.Kind("ArchiveCopied"), copied}), o.Failure(copied))
}

// archiveCopied is the output of archive copy -o json.
type archiveCopied struct {
	cli.TypeMeta
	archivecmd.Copied
}
