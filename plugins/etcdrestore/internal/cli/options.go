package cli

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Streams are the standard streams of a command.
type Streams = output.Streams

// Plugin is the name of this program as a kubectl plugin, as used in all messages.
const Plugin = hint.PluginName

// Options contains the flags of all commands. They are set before a command's RunE is called.
type Options struct {
	*genericclioptions.ConfigFlags
	Format   Format
	Progress output.ProgressMode
	Archives archivecmd.Access

	Program string // name of this program for the user, see ProgramName

	given      func(flag string) bool // reports whether a flag is set; nil before AddFlags
	phases     map[string]bool        // that were printed; nil without BeBrief
	remembered map[string]string      // flags that the user did not type, and their sources, see Recall
	connected  *ClusterOptions        // with which the command has connected to nodes; nil if it has not
	validated  *ClusterOptions        // of the command, before it connects; nil if it has none
	detour     *detour                // nil if the command always connects directly
	link       *pod.APILink           // to the API server; nil if no request is repeated

	typed *cobra.Command // the user's command; nil before SetCommand

	onNodes    *NodeArchives // nil before ConnectArchives
	disconnect func()        // ends the connections of onNodes

	controlPlaneNode *Machine // this machine, if the command could use --local
	assumedLocal     bool     // the user has not set --local
	podsFailed       bool     // no helper pod could be started

	Execute func(ctx context.Context, streams Streams, args []string) int // runs another command line
}

// NewOptions returns the defaults of all flags.
func NewOptions() *Options {
	return &Options{
		ConfigFlags: genericclioptions.NewConfigFlags(true),
		detour:      &detour{},
		link:        &pod.APILink{},
		Progress:    output.ProgressAuto,
		Program:     ProgramName(),
	}
}

// ProgramName returns "kubectl etcd-restore", or the name of the file on a machine without kubectl.
func ProgramName() string {
	if os.Getenv("KUBECTL_PATH") != "" { // set by kubectl for plugins
		return Plugin
	}
	if _, err := exec.LookPath("kubectl"); err == nil {
		return Plugin
	}
	return "kubectl-etcd_restore"
}

// AddFlags adds kubectl's flags, --output and --progress.
func (o *Options) AddFlags(fs *pflag.FlagSet) {
	o.ConfigFlags.AddFlags(fs)
	o.given = fs.Changed
	fs.VarP(&o.Format, "output", "o", "output format: json or yaml (default: human-readable text)")
	o.Archives.AddFlags(fs)
	fs.Var(&o.Progress, "progress", "progress on stderr: auto, bar, plain, json or none")
}

// RegisterCompletion registers the values of the flags of AddFlags for shell completion.
func (o *Options) RegisterCompletion(cmd *cobra.Command) error {
	for flag, values := range map[string][]string{"output": Formats(), "progress": output.ProgressModes()} {
		complete := cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
		if err := cmd.RegisterFlagCompletionFunc(flag, complete); err != nil {
			return err
		}
	}
	return nil
}

// Reporter returns the progress display for the flags. The caller has to finish it.
func (o *Options) Reporter(streams Streams) *output.Progress {
	return output.NewProgress(o.Progress, streams.ErrOut)
}

// Connection returns the flags for the same API server and user, for commands that the user can paste.
// It replaces a token by a variable.
func (o *Options) Connection() string {
	if o.ConfigFlags == nil {
		return ""
	}
	flags := hint.Command{}.Flag("kubeconfig", *o.KubeConfig).Flag("context", *o.Context).Flag("cluster", *o.ClusterName).
		Flag("user", *o.AuthInfoName).Flag("server", *o.APIServer).Flag("tls-server-name", *o.TLSServerName).
		Flag("certificate-authority", *o.CAFile).Flag("client-certificate", *o.CertFile).Flag("client-key", *o.KeyFile).
		Flag("as", *o.Impersonate).Flag("as-uid", *o.ImpersonateUID).Flag("as-group", *o.ImpersonateGroup...).
		When(*o.Insecure, "insecure-skip-tls-verify")
	if *o.BearerToken != "" {
		flags = flags.Switch("token").Shell(`"$TOKEN"`)
	}
	return flags.Words()
}

// OwnKubectl is the start of a kubectl command on a control-plane node whose setup is not known. It always
// connects to the cluster of that node.
const OwnKubectl = "kubectl --kubeconfig " + nodesetup.AdminConfig + " "

// AnnotationCluster marks commands that use the API server. All commands accept kubectl's flags, but
// only these commands show them in their help.
const AnnotationCluster = "cluster"

// connectionFlags returns the kubectl flags that the help shows. The other twenty would hide the flags
// of this program; `kubectl options` lists them.
func connectionFlags() []string { return []string{"kubeconfig", "context"} }

// ShowConnectionFlagsOnlyWhereUsed hides kubectl's flags in the help, except connectionFlags in
// commands that use the API server.
func ShowConnectionFlagsOnlyWhereUsed(root *cobra.Command) {
	names := pflag.NewFlagSet("", pflag.ContinueOnError)
	genericclioptions.NewConfigFlags(true).AddFlags(names)
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		_, used := cmd.Annotations[AnnotationCluster]
		names.VisitAll(func(f *pflag.Flag) {
			root.PersistentFlags().Lookup(f.Name).Hidden = !used || !slices.Contains(connectionFlags(), f.Name)
		})
		help(cmd, args)
	})
}

// Confirm asks a question on the terminal, unless the user has set --yes.
func Confirm(ctx context.Context, streams Streams, yes bool, question string) error {
	if yes {
		return nil
	}
	err := output.Confirm(ctx, streams, question)
	if errors.Is(err, output.ErrNoTerminal) {
		return exitcode.Usage(output.WithHint(err, "add --yes to skip the confirmation"))
	}
	return err
}
