package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Download returns the words of the command that copies a snapshot from a node, and the name of the new local file.
func Download(at notation.NodePath) (save hint.Command, file string) {
	name := strings.TrimLeft(path.Base(at.File), "-/.")
	file = hint.FreeName(cmp.Or(name, "snapshot.db"), "", "-"+name)
	return hint.Plugin("save", file).Flag("node", at.String()), file
}

// NeedsLocal returns an error if one of the names is a file on a node. reader is the command or flag that takes them.
func (o *ClusterOptions) NeedsLocal(reader string, names ...string) error {
	for _, name := range names {
		at, is := notation.ParseNodePath(name)
		if !is {
			continue
		}

		err := exitcode.Usage(fmt.Errorf("%s is on a node, and %s needs a file on this machine", name, reader))
		url, moment := archive.SplitMoment(name)
		root, _ := archive.SplitLine(url)
		copyArchive := hint.Plugin("archive copy", root, inventory.CopyDir).Via(o.Hints().Flags).For(o)
		if moment != "" {
			return output.WithHint(err, "copy the archive, and give %s instead: %s", inventory.CopyDir+strings.TrimPrefix(name, root), copyArchive)
		}
		save, _ := Download(at)
		if path.Ext(at.File) == "" {
			return output.WithHint(err, "if it is an archive, copy it with `%s`; otherwise download it: %s", copyArchive, save.For(o))
		}
		return output.WithHint(err, "download it: %s", save.For(o))
	}
	return nil
}

// RefuseNodePaths returns an error if one of the names is a file on a node, and the command is for a StatefulSet.
func (f *StatefulSetFlags) RefuseNodePaths(names ...string) error {
	if i := slices.IndexFunc(names, notation.IsNodePath); i >= 0 && f.Target != "" {
		return exitcode.Usage(output.WithHint(fmt.Errorf("%s is on a node, and --statefulset connects to no node", names[i]), "give a file on this machine"))
	}
	return nil
}

// ServeNodePaths lets all commands below cmd read an archive at NODE:/DIRECTORY, unless they handle such arguments
// themselves. The caller has to call CloseArchives.
func ServeNodePaths(cmd *cobra.Command, streams Streams, opts *Options) {
	_, itself := cmd.Annotations[archivecmd.OnNodes]
	reads := strings.Contains(cmd.Use, "SNAPSHOT") || strings.Contains(cmd.Use, "URL")
	if check := cmd.Args; check != nil && reads && !itself {
		cmd.Args = func(cmd *cobra.Command, args []string) (err error) {
			for i, arg := range args {
				if args[i], err = attachArgument(cmd, streams, opts, arg); err != nil {
					return err
				}
			}
			return check(cmd, args)
		}
	}
	for _, below := range cmd.Commands() {
		ServeNodePaths(below, streams, opts)
	}
}

// attachArgument is NodeArchives.Attach for an argument of cmd. It only connects to the nodes if the argument names one.
func attachArgument(cmd *cobra.Command, streams Streams, opts *Options, arg string) (string, error) {
	if !notation.IsNodePath(arg) {
		return arg, nil
	}
	o, err := nodeOptionsOf(cmd, streams, opts)
	if err != nil {
		return "", err
	}
	reachesNoCluster := cmd.Name() == "rebuild" || cmd.Parent().Name() == "node" || cmd.Flags().Changed("statefulset")
	if reachesNoCluster {
		return "", o.NeedsLocal(cmd.Name(), arg)
	}

	name := ""
	archives, err := ConnectArchives(cmd, streams, opts)
	if err == nil {
		name, err = archives.Attach(cmd.Context(), arg)
	}
	_, moment := archive.SplitMoment(arg)
	seemsFile := moment == "" && path.Ext(arg) != ""
	if err != nil && seemsFile && cmd.Context().Err() == nil {
		return "", o.NeedsLocal(cmd.Name(), arg)
	}
	return name, err
}

// nodeOptionsOf returns how a command reaches the nodes: with its own flags, if it has them, or else with the stored hosts
// or helper pods.
func nodeOptionsOf(cmd *cobra.Command, streams Streams, opts *Options) (o *ClusterOptions, err error) {
	o = &ClusterOptions{Options: opts, Streams: streams, Pods: PodOptions{Clients: true}}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	o.AddFlags(flags)

	cmd.Flags().Visit(func(typed *pflag.Flag) {
		if flags.Lookup(typed.Name) == nil {
			return
		}
		for _, value := range valuesOf(typed) {
			err = errors.Join(err, flags.Set(typed.Name, value))
		}
	})
	if err != nil {
		return nil, err
	}
	return o, opts.Recall(flags)
}

// ConnectArchives connects to the nodes for the archives of a command, unless it has done so before.
func ConnectArchives(cmd *cobra.Command, streams Streams, opts *Options) (*NodeArchives, error) {
	if opts.onNodes != nil {
		return opts.onNodes, nil
	}
	o, err := nodeOptionsOf(cmd, streams, opts)
	if err != nil {
		return nil, err
	}

	nodes, err := Open(cmd.Context(), o)
	if o.podsFailed && cmd.Flags().Lookup("ssh") == nil {
		overSSH := "this command takes --ssh from a variable: export " + variable("ssh") + "=root@HOST"
		return nil, output.WithHint(err, "%s", output.Joined("; ", o.Hints().Hint(err), overSSH))
	}
	if err != nil {
		return nil, err
	}

	opts.onNodes = &NodeArchives{Access: &opts.Archives, Fleet: nodes}
	opts.disconnect = func() { o.Disconnect(nodes.Nodes) }
	return opts.onNodes, nil
}

// CloseArchives ends the connections of ConnectArchives, if there are any.
func CloseArchives(opts *Options) {
	if opts.onNodes != nil {
		opts.onNodes.Close()
		opts.disconnect()
	}
}
