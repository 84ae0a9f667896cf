// Package archive contains the commands below "archive".
package archive

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchive returns the command "archive", and those below it.
func NewCmdArchive(streams cli.Streams, opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "archive",
		Short: "Manage the cluster's continuous backup (the archive)",
		Long: `The archive is stored in a bucket or a directory. You can restore, inspect and
compare any point in time, even on new machines: all commands that read a
SNAPSHOT also accept URL@TIME.

For a directory of a node, URL is NODE:/DIRECTORY. Commands without --ssh reach
the node through a helper pod, the stored hosts, or $ETCD_RESTORE_SSH. Only
rebuild and the "node" commands need a local copy, from "archive copy".`,
		Example: `  kubectl etcd-restore archive install s3://backups/prod
  kubectl etcd-restore archive status

  # What happened in the last hour? What was different at 14:00?
  kubectl etcd-restore log s3://backups/prod
  kubectl etcd-restore diff s3://backups/prod@14:00 s3://backups/prod -n shop

  # All control-plane nodes are lost: rebuild the cluster on new machines
  kubectl etcd-restore rebuild s3://backups/prod \
    --archive-key archive-read.key --assert-destroyed cp1,cp2,cp3 \
    --ssh root@10.0.0.11,root@10.0.0.12,root@10.0.0.13`,
	}

	command.Group(cmd)
	cmd.AddCommand(NewCmdArchiveInstall(streams, opts), NewCmdArchiveStatus(streams, opts), NewCmdArchiveDrill(streams, opts),
		NewCmdArchiveKeepPKI(streams, opts), NewCmdArchiveGetPKI(streams, opts), NewCmdArchiveCopy(streams, opts),
		NewCmdArchivePrune(streams, opts), NewCmdArchiveRepair(streams, opts), NewCmdArchiveRemove(streams, opts), newCmdArchiveKeygen(streams, opts))
	return cmd
}

// oneURL is the cobra.PositionalArgs of a command that works on a complete archive.
func oneURL(cmd *cobra.Command, args []string) error {
	if err := oneURLOrMoment(cmd, args); err != nil {
		return err
	}
	url, _, ok := archivecmd.Named(args[0])
	if notation.IsNodePath(args[0]) {
		url, _ = archive.SplitMoment(args[0])
	}
	if ok && url != args[0] {
		return command.UsageError(cmd, fmt.Errorf("%s is a point in time of an archive: give %s", args[0], url))
	}
	return nil
}

func newCmdArchiveKeygen(streams cli.Streams, opts *cli.Options) *cobra.Command {
	var keys archivecmd.Keygen
	cmd := &cobra.Command{
		Use:   "keygen",
		Short: "Create the keys for an archive",
		Long: `Writes two files to the current directory:

  archive-read.key   decrypts the archive. Keep it safe, and not in the cluster:
                     without it, nothing can be restored
  archive-write.key  encrypts for the archive, and cannot decrypt it. The
                     cluster needs it

"archive install" creates these keys if you do not give it one.

` + archivecmd.KeygenHelp,
		Example: `  kubectl etcd-restore archive keygen

  # Another person needs a key. On their machine:
  kubectl etcd-restore archive keygen --own

  # On this machine, with the output of that command:
  kubectl etcd-restore archive keygen --add NAME=age1...
  kubectl etcd-restore archive install s3://backups/prod \
    --archive-key archive-write.key`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			made, err := keys.Run(cmd.Context())
			if err != nil {
				return err
			}
			return opts.PrintDone(streams, "the keys are written", archiveKeys{cli.Kind("ArchiveKeys"), made, opts.Hints()})
		},
	}

	keys.AddFlags(cmd.Flags())
	return cmd
}

// archiveKeys is the output of archive keygen -o json.
type archiveKeys struct {
	cli.TypeMeta
	archivecmd.Keys

	hints hint.Target
}

func (k archiveKeys) Words() string {
	if k.Read == "" || k.Write == "" {
		return k.Next(k.hints)
	}
	var p output.Page
	p.Fact("Keys:", "%s: keep it safe, and not in the cluster. Without it, the archive cannot be restored", k.Read)
	p.Fact("", "%s: for the cluster. It cannot read the archive", k.Write)
	return p.String()
}

// errNoArchive is returned if no archiver answers.
var errNoArchive = errors.New("no archiver answers on any node")

// Results returns the results of these commands, by kind.
func Results() map[string]any {
	return map[string]any{
		"ArchiveDrill":     archiveDrill{},
		"ArchiveInstalled": archiveInstalled{},
		"ArchiveKeys":      archiveKeys{},
		"ArchivePKI":       archivePKI{},
		"ArchivePKIKept":   archivePKIKept{},
		"ArchiveCopied":    archiveCopied{},
		"ArchivePruned":    archivePruned{},
		"ArchiveRepaired":  archiveRepaired{},
		"ArchiveRemoved":   archiveRemoved{},
		"ArchiveStatus":    archiveStatus{},
	}
}
