package archive

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archiveinput"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

const fromHelp = `Without FROM, the command copies the archive that is installed in the cluster.
The --keep flags delete data, so they need FROM.`

// NewCmdArchiveCopy returns the command "archive copy".
func NewCmdArchiveCopy(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveCopyOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:         "copy [FROM] TO",
		Short:       "Copy an archive incrementally to a second location",
		Long:        strings.TrimSpace(archiveinput.CopyHelp()) + "\n\n" + fromHelp,
		Example:     archiveinput.CopyExample("kubectl etcd-restore"),
		Annotations: map[string]string{cli.AnnotationCluster: "", archiveinput.Itself: ""},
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
			if last == 0 && !o.Policy.IsZero() {
				return deletesOnlyWithURL(o.Program + " archive copy" + quoted(o.From, o.To) + quoted(o.Policy.Args()...))
			}
			return command.Run(cmd, o)
		},
	}
	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveCopyOptions contains the flags of archive copy. The command does not connect to the nodes.
type ArchiveCopyOptions struct {
	*cli.ClusterOptions
	archiveinput.Copy
}

// AddFlags adds the flags to fs.
func (o *ArchiveCopyOptions) AddFlags(fs *pflag.FlagSet) {
	o.Copy.AddFlags(fs)
	o.Archives.Writing.AddFlags(fs)
}

// Validate reports invalid and conflicting flags.
func (o *ArchiveCopyOptions) Validate() error { return o.Copy.Validate() }

// Run copies the archive, and prunes the copy with --keep.
func (o *ArchiveCopyOptions) Run(ctx context.Context) error {
	copied, err := o.Copy.Run(ctx, &o.Archives)
	if err != nil {
		return err
	}
	return cmp.Or(o.PrintDone(o.Streams, "copied the archive", archiveCopied{cli.Kind("ArchiveCopied"), copied}), o.Failure(copied))
}

// archiveCopied is the output of archive copy -o json.
type archiveCopied struct {
	cli.TypeMeta
	archiveinput.Copied
}
