package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/ready"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdReady returns the command "ready".
func NewCmdReady(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ReadyOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams, Pods: cli.PodOptions{Clients: true}}}
	cmd := &cobra.Command{
		Use:         "ready [URL|SNAPSHOT]",
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.Itself: "", archivecmd.OnNodes: ""},
		Short:       "Check the cluster's disaster recovery readiness",
		Long: `ready checks whether you could recover from a deleted object, a failed upgrade,
and the loss of a member, the quorum, all data, all machines or the backup
storage. Each answer is yes, with the data loss and estimated recovery time; no,
with the fix; or unknown, with the reason.

Run it on the machine from which you would recover. It connects to all hosts,
reads the backup, runs the preflight checks of a real restore, and decrypts the
Secrets with the backed-up keys.

The cluster and the backup are not changed. This program stays on the nodes
until you run cleanup. TMPDIR needs space for the database, and for the copy of
the archive, if there is one.

The exit code is 4 if any answer is no, otherwise 1 if any is unknown.`,
		Example: `  # With the installed archive, or the nightly cron job
  kubectl etcd-restore ready --ssh root@cp1,root@cp2,root@cp3

  # With a snapshot, and the file of "archive keep-pki --to"
  kubectl etcd-restore ready snapshot.db --pki pki.age \
    --archive-key archive-read.key

  # With a snapshot on a node
  kubectl etcd-restore ready cp1:/var/backups/etcd.db

  # With the copy that "archive copy" has made on this machine
  kubectl etcd-restore ready --copy etcd-backup

  # For an etcd in a StatefulSet
  kubectl etcd-restore ready snapshot.db --statefulset milvus/etcd

  # Write a runbook with this cluster's hosts and URLs, and no secrets
  kubectl etcd-restore ready -o markdown > recovery.md

  # In cron, for a cluster without a second copy of the backup
  kubectl etcd-restore ready --accept store -o json`,
		Args: command.Between(0, 1, "at most one URL or SNAPSHOT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Backup = strings.Join(args, "")
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(errors.Join(
		cmd.RegisterFlagCompletionFunc("accept", cobra.FixedCompletions(ready.Disasters(), cobra.ShellCompDirectiveNoFileComp)),
		cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(readyForms(), cobra.ShellCompDirectiveNoFileComp)),
	))
	return cmd
}

// ReadyOptions contains the flags of ready.
type ReadyOptions struct {
	*cli.ClusterOptions
	ready.Request
	Form string // value of --output

	maxAge string
}

const (
	markdownForm  = "markdown"
	defaultMaxAge = "25h"
)

func readyForms() []string { return append(cli.Formats(), markdownForm) }

// AddFlags adds the flags to fs.
func (o *ReadyOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	fs.VarP(cli.FormFlag{Form: &o.Form, Format: &o.Format}, "output", "o", "`FORMAT`: markdown, json or yaml (default: human-readable text)")
	fs.StringVar(&o.PKI, "pki", "", "`FILE` written by archive keep-pki --to (default: the files in the archive)")
	fs.StringVar(&o.Copy, "copy", "", "`URL` of a copy of the archive (default: from archive install --copy-to)")
	fs.StringVar(&o.maxAge, "max-age", defaultMaxAge, "`AGE` at which a backup or a copy is too old, such as 2h or 7d")
	fs.StringSliceVar(&o.Accepted, "accept", nil, "`DISASTERS` that do not affect the exit code: "+strings.Join(ready.Disasters(), ", "))
}

// Validate reports invalid and conflicting flags.
func (o *ReadyOptions) Validate() error {
	if o.Form != "" && !slices.Contains(readyForms(), o.Form) {
		return fmt.Errorf("--output must be markdown, json or yaml, not %q", o.Form)
	}

	var valid bool
	if o.MaxAge, valid = archivecmd.Age(o.maxAge); !valid || o.MaxAge < time.Second {
		return fmt.Errorf("--max-age must be a duration such as 2h or 7d, not %q", o.maxAge)
	}

	for _, name := range o.Accepted {
		if !slices.Contains(ready.Disasters(), name) {
			return fmt.Errorf("--accept must name some of %s, not %q", strings.Join(ready.Disasters(), ", "), name)
		}
	}

	for _, name := range []string{o.Backup, o.Copy} {
		if url, moment, is := archivecmd.Named(name); name != "" && is && moment != "" && !notation.IsNodePath(name) {
			return fmt.Errorf("%s is a point in time of an archive: give %s", name, url)
		}
	}

	if info, err := os.Stat(o.PKI); err == nil && info.IsDir() {
		return output.WithHint(fmt.Errorf("--pki %s is a directory, which cannot be compared with the nodes", o.PKI),
			"back up the PKI to a file: %s", hint.Plugin("archive keep-pki").Flag("to", "pki.age").For(o))
	}
	return o.ClusterOptions.Validate()
}

// Run prints the answers. It returns an error unless all are yes.
func (o *ReadyOptions) Run(ctx context.Context) error {
	if err := archivecmd.CheckURL(o.Copy); err != nil {
		return err
	}
	if err := o.StatefulSet.RefuseNodePaths(o.Backup); err != nil {
		return err
	}
	if _, err := o.Archives.Key(); err != nil {
		return err
	}

	answered := o.Waiting("the nodes to answer")
	o.Workers = true
	nodes, err := cli.OpenAny(ctx, o.ClusterOptions)
	answered()
	if err != nil {
		return err
	}
	defer o.Disconnect(nodes.Nodes)

	onNodes := &cli.NodeArchives{Access: &o.Archives, Fleet: nodes}
	defer onNodes.Close()
	facts, err := ready.Gather(ctx, nodes, readySources{o, onNodes}, o.Request)
	if err != nil {
		return err
	}

	facts.Commands = o.commands(facts)
	facts.HasKey = o.Archives.HasKey()
	facts.NoKubeconfig = !o.HasKubeconfig()
	report := ready.Judge(facts)
	result := readiness{cli.Kind("Readiness"), report, o.Form == markdownForm, facts.InSet}
	if err := o.Print(o.Streams.Out, result); err != nil {
		return err
	}
	return output.WithHint(report.Err(), "fix the problems above, or use --accept to ignore a disaster")
}

// commands returns the parts of the commands in the output. They name key files by their usual names, because the value
// of a flag can be the key itself.
func (o *ReadyOptions) commands(facts *ready.Facts) ready.Commands {
	c := ready.Commands{Target: o.Hints(), SSH: o.SSH, Login: "ssh", Sudo: o.SSHSudo, InNode: cli.InNode(o.ClusterOptions)}
	if o.maxAge != defaultMaxAge {
		c.MaxAge = o.maxAge
	}
	if o.SSHConfig != "" {
		c.Login += " -F " + output.Quote(o.SSHConfig)
	}

	for _, flag := range o.NodeFlags() {
		if flag.Name != "ssh" {
			c.SSHFlags += flag.Words()
		}
	}

	if facts.Backup.Encrypted || o.PKI != "" {
		c.Keys = " --archive-key " + archivecmd.ReadKeyFile
	}
	if key, _ := o.Archives.CustomerKey(); key != nil { // the answer for the backup has the error
		c.StoreKey = " --sse-c-key sse-c.key"
		c.Keys += c.StoreKey
	}
	return c
}
