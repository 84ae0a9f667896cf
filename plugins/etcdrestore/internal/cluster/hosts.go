package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/ssh"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdHosts returns the command "hosts".
func NewCmdHosts(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &HostsOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:         "hosts",
		Annotations: map[string]string{cli.AnnotationCluster: "", cli.AnnotationNeverLocal: ""},
		Short:       "Store --ssh and the other connection flags for a cluster",
		Long: `Stores --ssh, --ssh-config, --ssh-sudo, --local, --node-program and
--helper-image. All other commands then use these flags, and print them.

The flags are stored in etcd-restore/hosts.yaml in your configuration directory,
or in $ETCD_RESTORE_HOSTS_FILE. They apply only to the same kubeconfig context
and the same CA. If you store them without a kubeconfig, they apply whenever
there is no kubeconfig.

Command-line flags override environment variables, which override the file. Each
variable is named after its flag, and applies to all clusters:
ETCD_RESTORE_SSH="root@cp1 root@cp2 root@cp3".`,
		Example: `  # Store the flags, and omit them from now on
  kubectl etcd-restore hosts --ssh root@cp1,root@cp2,root@cp3
  kubectl etcd-restore status

  # Show the flags, and remove them
  kubectl etcd-restore hosts
  kubectl etcd-restore hosts --forget`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}

			err := fmt.Errorf("no argument expected, got %q", args[0])
			switch args[0] {
			case "clear", "delete", "forget", "remove", "rm", "unset":
				return exitcode.Usage(output.WithHint(err, "to forget hosts: %s --forget", cmd.CommandPath()))
			case "get", "list", "ls", "show":
				return exitcode.Usage(output.WithHint(err, "to show hosts: %s", cmd.CommandPath()))
			case "add", "remember", "set":
				args = append(args[1:], cli.AnyHost)[:max(1, len(args)-1)]
			}
			return exitcode.Usage(output.WithHint(err, "to remember hosts: %s%s", cmd.CommandPath(), cli.NodeFlag{Name: "ssh", Values: args}.Words()))
		},
		// Flags from the hosts file must not be stored as new flags.
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			cli.SplitLists(cmd.Flags())
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(o.NodeFlags()) == 0 && !o.Forget {
				if err := opts.Recall(cmd.Flags()); err != nil {
					return err
				}
				o.show = true
			}
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// HostsOptions contains the flags of hosts.
type HostsOptions struct {
	*cli.ClusterOptions
	Forget bool

	show bool // no flags were given: show the stored ones
}

// AddFlags adds the flags to fs.
func (o *HostsOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	fs.BoolVar(&o.Forget, "forget", false, "remove the stored flags of this cluster")
}

// Validate reports invalid and conflicting flags.
func (o *HostsOptions) Validate() error {
	if o.Forget && len(o.NodeFlags()) > 0 {
		return errors.New("--forget removes all hosts of this cluster, and cannot be combined with other flags")
	}
	for _, host := range o.SSH {
		if err := ssh.CheckHost(host); err != nil {
			return err
		}
	}
	return o.ClusterOptions.Validate()
}

// Run stores, removes or shows the hosts.
func (o *HostsOptions) Run(context.Context) error {
	file, err := o.OpenHosts()
	if err != nil {
		return err
	}
	if err := cli.CheckCluster(o.Options); err != nil {
		return err // the hosts would be stored for no cluster
	}

	report := hostsReport{TypeMeta: cli.Kind("Hosts"), ClusterID: o.ClusterID(), File: file.Path, Flags: []cli.NodeFlag{}, hints: o.Options.Hints()}
	if o.show {
		report.Flags = append(report.Flags, o.NodeFlags()...)
		return o.Print(o.Streams.Out, report)
	}

	for _, path := range []*string{&o.SSHConfig, &o.NodeProgram} {
		if *path != "" {
			if *path, err = filepath.Abs(*path); err != nil {
				return err
			}
		}
	}
	if _, err := cli.ProgramFor(o.ClusterOptions); err != nil {
		return err
	}

	changed, err := file.Remember(report.ClusterID, o.NodeFlags())
	if err != nil {
		return err
	}

	for _, l := range o.NodeFlags() {
		l.From = file.Path
		report.Flags = append(report.Flags, l)
	}
	report.forgotten = o.Forget && changed
	return o.PrintDone(o.Streams, "the hosts are in "+file.Path, report)
}

// hostsReport is the output of hosts -o json.
type hostsReport struct {
	cli.TypeMeta
	cli.ClusterID
	File  string         `json:"file"`  // path of the hosts file
	Flags []cli.NodeFlag `json:"flags"` // current flags for this cluster

	forgotten bool
	hints     hint.Target // without the flags for the nodes, which are stored
}

func (r hostsReport) Words() string {
	var p output.Page
	switch {
	case r.forgotten:
		p.Line("Removed the stored flags for %s.", r.ClusterID)
		return p.String()
	case len(r.Flags) == 0:
		p.Line("No flags are stored for %s.", r.ClusterID)
		p.Line("To store hosts:")
		p.Command(hint.Plugin("hosts").Flag("ssh", "root@HOST,root@HOST,root@HOST").For(r.hints))
		return p.String()
	}

	p.Line("For %s, all commands use these flags:", r.ClusterID)
	for _, line := range cli.FlagSources(r.Flags) {
		p.Command(line)
	}

	p.Line("next:")
	p.Command(hint.Plugin("status").For(r.hints))
	return p.String()
}
