package archive

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchiveGetPKI returns the command "archive get-pki".
func NewCmdArchiveGetPKI(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveGetPKIOptions{Options: opts, streams: streams}
	return &cobra.Command{
		Use:   "get-pki [URL[@MOMENT]|FILE] DIRECTORY",
		Short: "Extract the certificates and keys that keep-pki backed up",
		Long: `Creates DIRECTORY, with a subdirectory for each node. Without @MOMENT, the
latest files are extracted. They contain the cluster's private keys, and only
you can read them.

` + installedHelp,
		Example: `  kubectl etcd-restore archive get-pki s3://backups/prod pki \
    --archive-key archive-read.key

  # On the machine that replaces cp1
  sudo cp -rn pki/cp1/. /`,
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.Itself: ""},
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 && (len(args) != 1 || isSource(args[0])) {
				return command.UsageError(cmd, fmt.Errorf("a URL or FILE, and a new DIRECTORY expected, got %d arguments", len(args)))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			last := len(args) - 1
			if o.From, err = readableOrInstalled(cmd, streams, opts, args[:last]); err != nil {
				return err
			}
			o.Directory = args[last]
			return command.Run(cmd, o)
		},
	}
}

// isSource reports whether an argument is an archive or an existing file, so that it cannot be the new directory.
func isSource(arg string) bool {
	_, _, archived := archivecmd.Named(arg)
	info, err := os.Stat(arg)
	isFile := err == nil && !info.IsDir()
	return archived || isFile
}

// ArchiveGetPKIOptions contains the arguments of archive get-pki.
type ArchiveGetPKIOptions struct {
	*cli.Options
	From      string
	Directory string

	streams cli.Streams
}

// Validate implements command.Options.
func (o *ArchiveGetPKIOptions) Validate() error { return nil }

// Run writes the files.
func (o *ArchiveGetPKIOptions) Run(ctx context.Context) error {
	kept, err := o.Archives.PKI(ctx, o.From)
	if err != nil {
		return err
	}
	names, err := archivecmd.Extract(kept.Files, o.Directory)
	if err != nil {
		return err
	}
	return o.PrintDone(o.streams, "the files are written", archivePKI{cli.Kind("ArchivePKI"), o.Directory, kept.Time, kept.Versions, names})
}

// archivePKI is the output of archive get-pki -o json.
type archivePKI struct {
	cli.TypeMeta
	Directory string      `json:"directory"`
	Time      time.Time   `json:"time"`               // when they were stored
	Versions  []time.Time `json:"versions,omitempty"` // times of all versions in the archive
	Files     []string    `json:"files"`              // below the directory
}

func (a archivePKI) Words() string {
	var p output.Page
	for _, name := range a.Files {
		p.Raw(output.Clean(a.Directory + "/" + name))
	}
	p.Section("stored at %s", a.Time.Local().Format("2006-01-02 15:04:05 -07:00"))
	if n := len(a.Versions); n > 1 {
		p.Line("one of %d versions: -o json lists their times, and URL@TIME selects one", n)
	}
	return p.String()
}
