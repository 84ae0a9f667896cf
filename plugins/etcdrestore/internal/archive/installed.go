package archive

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// installedHelp is the paragraph in the help of commands that have a default URL.
const installedHelp = "Without a URL, the command uses the archive that is installed in the cluster."

// optional returns a check that also accepts no arguments.
func optional(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return check(cmd, args)
	}
}

// urlOrInstalled returns the first argument. Without one, it returns the URL of the installed archive, and prints it.
func urlOrInstalled(ctx context.Context, streams cli.Streams, opts *cli.Options, args []string) (string, error) {
	return urlOrInstalledIn(ctx, &cli.ClusterOptions{Options: opts, Streams: streams}, args)
}

// readableOrInstalled is urlOrInstalled for a command that opens the archive. If only the nodes have the installed one,
// it connects to them, and returns NODE:/DIRECTORY.
func readableOrInstalled(cmd *cobra.Command, streams cli.Streams, opts *cli.Options, args []string) (string, error) {
	ctx := cmd.Context()
	url, err := urlOrInstalled(ctx, streams, opts, args)
	if err != nil {
		return "", err
	}
	if len(args) > 0 || !onlyOnNodes(url) {
		return url, nil
	}

	archives, err := cli.ConnectArchives(cmd, streams, opts)
	if err != nil {
		return "", err
	}
	if archives.Plane, err = archives.Fleet.Preview(ctx); err != nil {
		return "", err
	}
	for _, known := range archives.Plane.KnownBackups() {
		if archivepods.NormalURL(known.URL) == archivepods.NormalURL(url) {
			return archives.Attach(ctx, known.Location)
		}
	}
	return url, nil
}

// urlOrInstalledIn is urlOrInstalled for a command that also takes --statefulset.
func urlOrInstalledIn(ctx context.Context, o *cli.ClusterOptions, args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}

	url, server, err := askInstalled(ctx, o)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		err = fmt.Errorf("no URL is given, and the installed archive is not known: %w", err)
	case url == "":
		err = errors.New("no URL is given, and the cluster has no archivers")
	default:
		fmt.Fprintln(o.Streams.ErrOut, output.Clean(fmt.Sprintf("using %s, the archive of the cluster at %s", url, server)))
		return url, nil
	}
	return "", exitcode.Usage(output.WithHint(err, "give the URL of the archive, such as s3://backups/prod"))
}

// askInstalled returns the URL of the installed archive, or "", and the API server that has reported it.
func askInstalled(ctx context.Context, o *cli.ClusterOptions) (url, server string, err error) {
	config, err := o.RESTConfig()
	if err != nil {
		return "", "", err
	}
	cluster, err := targetOf(o).objects()
	if err != nil {
		return "", "", err
	}
	ctx, cancel := context.WithTimeout(ctx, secretTimeout)
	defer cancel()
	url, err = helperpod.Within(ctx, func() (string, error) { return cluster.URL(ctx) })
	return url, config.Host, cli.PlainError(config.Host, err)
}

func (o onHosts) objects() (*archivepods.Cluster, error) {
	config, err := o.RESTConfig()
	if err != nil {
		return nil, err
	}
	return archivepods.Connect(config)
}

// deletesOnlyWithURL returns the error for a command that would delete data without the URL of the archive. The context of
// the kubeconfig may be another cluster than the user thinks, and a variable in a script may be empty.
func deletesOnlyWithURL(command hint.Command, policy []string) error {
	for _, flag := range policy {
		command = command.Shell(output.Quote(flag))
	}
	return exitcode.Usage(output.WithHint(errors.New("nothing was deleted: a command that deletes needs the URL of the archive"),
		"if this is the right archive: %s", command))
}
