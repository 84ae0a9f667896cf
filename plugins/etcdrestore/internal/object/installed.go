package object

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// withArchive returns the arguments with the archive of the cluster as the first one, if they begin with a selection or
// with @MOMENT. It returns them unchanged if they name a source, or if no archive is found.
func withArchive(cmd *cobra.Command, streams cli.Streams, opts *cli.Options, args []string) ([]string, error) {
	moment := ""
	selection := args
	switch {
	case len(args) == 0:
	case cli.IsMoment(args[0]):
		moment = args[0]
		selection = args[1:]
	case namesSource(opts, args):
		return args, nil
	}

	url, err := cli.FindArchive(cmd, streams, opts)
	switch {
	case errors.Is(err, cli.ErrNoArchive) && moment != "":
		return nil, command.UsageError(cmd, err)
	case errors.Is(err, cli.ErrNoArchive):
		return args, nil
	}
	return append([]string{url + moment}, selection...), err
}

// namesSource reports whether one of the arguments is, or is meant to be, a snapshot, an archive or the word live.
func namesSource(opts *cli.Options, args []string) bool {
	for _, arg := range args {
		_, _, archived := opts.Archives.Named(arg)
		isFile := mayBeSnapshot(arg) && !isKnownResource(arg)
		if archived || undosource.IsLive(arg) || isFile {
			return true
		}
	}
	misspelled := command.Nearest(args[0], []string{undosource.Live}) != "" && !isKnownResource(args[0])
	return misspelled || mayBeSnapshot(args[0]) || !isSelection(args[0], args[1:])
}

// useInstalled takes the snapshot from the archive of the cluster, if the user has only selected objects.
func (o *UndoOptions) useInstalled(cmd *cobra.Command, args []string) error {
	if len(args) == 0 && o.namespace() == "" && o.Selector == "" {
		return nil
	}
	complete, err := withArchive(cmd, o.streams, o.Options, args)
	if err != nil || len(complete) == 0 || complete[0] == o.Snapshot {
		return err
	}

	o.typedSource = complete[0]
	o.Chosen = complete[1:]
	if o.Snapshot, err = o.Archives.FileWithHistory(cmd.Context(), complete[0]); err == nil {
		return nil
	}

	o.Snapshot = nodeapi.FromLive
	return output.WithHint(err, "%s", output.Joined("\n", o.Hints().Hint(err), "for a mistake in the last five minutes, you need no archive: "+o.typedCommand()))
}
