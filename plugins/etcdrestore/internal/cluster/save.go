package cluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/save"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdSave returns the command "save".
func NewCmdSave(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &SaveOptions{ClusterOptions: cli.ClusterOptions{Options: opts, Streams: streams, Pods: cli.PodOptions{DataOnly: true, Clients: true}}}
	cmd := &cobra.Command{
		Use:         "save [FILE]",
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.OnNodes: ""},
		Short:       "Save a snapshot, even if etcd is down (alias: backup)",
		Long: `FILE is a path on this machine, or NODE:/PATH. Its default name contains the
cluster and the time. The default is in the current directory, unless git could
commit it there: then it is in etcd-restore/snapshots in your configuration
directory, such as ~/.config.

While the quorum is intact, the snapshot comes from the member with the highest
revision. Otherwise it is salvaged from the data directory with the most recent
WAL, including the entries that are not in the database yet. If at least half of
the voters were compared, it has every acknowledged write that their disks have
kept. If not, the last WAL entries may be uncommitted, and you must set --tail.

A member with the alarm CORRUPT is only saved if there is no other, or --node
names it. Its snapshot is saved as FILE.rejected, and the exit code is 4.

A damaged database is repaired from its remaining pages, the WAL, and --base. If
the repair is incomplete, it requires --allow-data-loss.

The file appears only when it is complete and its SHA-256 is verified. It
contains the cluster's secrets, and only you can read it. It is compressed if
its name ends in .zst or .gz. Without a quorum, an uncompressed snapshot also
stays on the node, so that the restore needs no upload. "restore" and "cleanup"
remove that copy.`,
		Example: `  # With the API server up
  kubectl etcd-restore save

  # From cron: compressed, and silent unless something is wrong
  kubectl etcd-restore save /backup/etcd.db.gz --force \
    --progress none >/dev/null

  # With the API server down: over ssh
  kubectl etcd-restore save snapshot.db \
    --ssh root@cp1,root@cp2,root@cp3

  # Only one member is left: keep all entries in its WAL
  kubectl etcd-restore save snapshot.db --ssh root@cp3 --node cp3 --tail include`,
		Args: command.Between(0, 1, "one FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = strings.Join(args, "")
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(errors.Join(
		registerNodes(&o.ClusterOptions, cmd),
		cmd.RegisterFlagCompletionFunc("tail", cobra.FixedCompletions(cli.Tails(), cobra.ShellCompDirectiveNoFileComp)),
	))
	return cmd
}

// SaveOptions contains the flags of save.
type SaveOptions struct {
	cli.ClusterOptions
	File          string
	Force         bool
	From          string
	Tail          string
	Base          string
	AllowPartial  bool
	AllowDataLoss bool
	Timeout       time.Duration
}

// AddFlags adds the flags to fs.
func (o *SaveOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	fs.BoolVar(&o.Force, "force", false, "replace FILE if it exists, unless it is a later snapshot of this cluster; the new one is then saved as FILE.rejected")
	fs.StringVar(&o.From, "node", "", "save the data of this `NODE` instead of the best one; NODE:/PATH is a data directory or a snapshot there")
	fs.StringVar(&o.Tail, "tail", "", "without a quorum: `MODE` for the end of the WAL, include (keep all entries) or committed (keep only entries that are known to be committed)")
	fs.StringVar(&o.Base, "base", "", "without a quorum: your newest `SNAPSHOT`, to replace or complete a damaged database")
	command.AddLossFlags(fs, &o.AllowPartial, &o.AllowDataLoss, "without a quorum: ")
	fs.DurationVar(&o.Timeout, "node-timeout", fleet.Timeout, "how long to wait for a node to report its state")
}

// Validate reports invalid and conflicting flags.
func (o *SaveOptions) Validate() error {
	switch {
	case o.Tail != "" && !slices.Contains(cli.Tails(), o.Tail):
		return fmt.Errorf("--tail must be %s, not %q", strings.Join(cli.Tails(), " or "), o.Tail)
	case o.Timeout <= 0:
		return errors.New("--node-timeout must be positive")
	}
	return o.ClusterOptions.Validate()
}

// Run saves the snapshot.
func (o *SaveOptions) Run(ctx context.Context) error {
	if err := o.StatefulSet.RefuseNodePaths(o.File, o.From); err != nil {
		return err
	}
	if err := o.NeedsLocal("--base", o.Base); err != nil {
		return err
	}
	if notation.IsNodePath(o.File) || notation.IsNodePath(o.From) {
		o.Pods.DataOnly = false // confined helper pods reach other paths through the processes of the node
	}

	if o.File != "" && !notation.IsNodePath(o.File) {
		if err := o.checkFile(ctx); err != nil {
			return err
		}
	}

	if o.Base != "" {
		if _, err := savefile.ReadStatus(ctx, o.Base); err != nil {
			return fmt.Errorf("--base: %w", err)
		}
	}

	o.SurveyTimeout = o.Timeout
	nodes, err := o.Connect(ctx)
	if err != nil {
		return err
	}
	defer nodes.Close()
	return o.save(ctx, cli.Fleet(&o.ClusterOptions, nodes))
}

func (o *SaveOptions) save(ctx context.Context, f *fleet.Fleet) error {
	survey := fleet.SurveyRequest{Timeout: o.Timeout}
	if o.Base != "" {
		survey.Snapshots = []string{o.Base}
	}

	plane, err := f.Survey(ctx, survey)
	if err != nil {
		return err
	}

	plan, err := save.NewPlan(f, plane, o.request())
	if err != nil {
		return err
	}

	if o.File == "" {
		if o.File, err = secretpath.NewSnapshot(ctx, snapshotName(plane)); err != nil {
			return err
		}
		if err := o.checkFile(ctx); err != nil {
			return err
		}
	}
	if node, _, found := strings.Cut(o.File, ":"); found && !notation.IsNodePath(o.File) && plane.Node(node) != nil {
		err := fmt.Errorf("%s can mean a file on %s or on this machine%.0w", o.File, node, durable.ErrTarget)
		return hint.New(err, "for the node, give an absolute path, as in %s:/root/snapshot.db; for this machine, give %s", node, hint.Path("./"+o.File))
	}

	saved, err := plan.Run(ctx, f, o.File)
	if reason.Has(err, reason.DataLoss) {
		return output.WithHint(err, "--base SNAPSHOT may supply the missing data; or accept the data loss: %s", o.acceptingLoss(plane).For(o))
	} else if err != nil {
		return err
	}

	report := clusterSavedReport{
		TypeMeta: cli.Kind("ClusterSnapshot"), Path: o.File, Node: plan.Node.Name, Why: plan.Why,
		Hash: fmt.Sprintf("%x", saved.Hash), FileSize: saved.Written.Size, FileSHA256: saved.Written.SHA256,
		Saved: results.SavedReport{TypeMeta: cli.Kind("NodeSnapshot"), Saved: saved.Saved, Managed: fleet.Managed(plane), Setup: setupOf(plan.Node)},
		next:  o.nextCommands(plane), inSet: f.Set != nil,
	}
	report.Saved.File = nil
	report.Kept = saved.Kept
	return o.PrintDone(o.Streams, "saved "+o.File, report)
}

// checkFile returns an error if FILE cannot be written on this machine.
func (o *SaveOptions) checkFile(ctx context.Context) error {
	if err := savefile.CheckDisk(ctx, "", o.File); err != nil {
		return err
	}
	return savefile.Target{Path: o.File, Force: o.Force, Input: o.Base}.Check()
}

func (o *SaveOptions) request() save.Request {
	return save.Request{From: o.From, Force: o.Force, Tail: o.Tail, Base: o.Base, AllowPartial: o.AllowPartial, AllowDataLoss: o.AllowDataLoss}
}

// acceptingLoss returns the command with the flags that choose the data, and those that accept its loss.
func (o *SaveOptions) acceptingLoss(plane *topology.ControlPlane) hint.Command {
	source := plane.Salvage()
	damagedWAL := source != nil && source.Damaged && !source.Repair
	return hint.Plugin("save", o.File).Flag("node", o.From).Flag("tail", o.Tail).Flag("base", o.Base).When(o.Force, "force").
		Switch("allow-data-loss").When(o.AllowPartial || damagedWAL, "allow-partial")
}

// nextCommands returns the commands that prepare a restore of the file, and last the one that restores it.
func (o *SaveOptions) nextCommands(plane *topology.ControlPlane) (commands []string) {
	ownHosts := o.StatefulSet.Target == "" && !fleet.Managed(plane)
	if ownHosts && plane.Verdict.State != topology.StateExternal && plane.NeedsMoreThanPlan() {
		commands = append(commands, "# some nodes are missing; this shows what a restore needs first", hint.Plugin("status").For(o))
	}
	return append(commands, targetOf(&o.ClusterOptions).afterSave(plane, o.File))
}

func (o onHosts) afterSave(plane *topology.ControlPlane, file string) string {
	if fleet.Managed(plane) {
		return results.SafeCopy(file)
	}

	if hosts := o.EtcdLogins(plane); len(hosts) > 0 {
		return hint.Plugin("restore", file).Via(o.Way(hosts...)).For(o)
	}

	restore := hint.Plugin("restore", file)
	if !plane.NeedsMoreThanPlan() { // otherwise only the user knows which nodes may be left out
		restore = restore.Shell(exclusionFlags(plane))
	}
	return restore.For(o)
}

// clusterSavedReport is the output of save -o json.
type clusterSavedReport struct {
	cli.TypeMeta
	Path       string              `json:"path"`
	Node       string              `json:"node"`
	Why        string              `json:"why"` // why this node was chosen
	FileSize   int64               `json:"fileSizeBytes"`
	FileSHA256 string              `json:"fileSHA256"`     // of the complete file; the hash of its database is in Saved
	Hash       string              `json:"hash"`           // hexadecimal, in the format of etcdutl snapshot status
	Saved      results.SavedReport `json:"snapshot"`       // report of the node
	Kept       bool                `json:"kept,omitempty"` // the node keeps a copy until run or cleanup

	next  []string
	inSet bool // etcd runs in a StatefulSet, so the CAs of the nodes do not matter
}

func (r clusterSavedReport) Words() string {
	s := r.Saved
	var p output.Page
	p.Line("Snapshot saved at %s", r.Path)

	from := "the live member at " + s.Endpoint
	switch {
	case s.From == nodeapi.FromFile:
		from = "the file " + s.Path
	case s.Salvage != nil && s.Salvage.Named:
		from = "the data directory " + s.Salvage.Dir
	case s.Salvage != nil:
		from = "the data directory " + s.Salvage.Dir + " of a member that does not answer"
	}
	p.Fact("Source:", "%s: %s", r.Node, from)
	if s.Salvage != nil || !s.Complete {
		p.Fact("Reason:", "%s", r.Why)
	}

	p.Fact("Revision:", "%d, %s, %s", s.Revision, output.Count(s.TotalKey, "key"), output.Size(r.FileSize))
	p.Fact("File SHA-256:", "%s", r.FileSHA256) // in the format of sha256sum
	if r.Kept {
		p.Fact("Copy:", "on %s, to spare the restore an upload; run or cleanup removes it", r.Node)
	}
	if !s.Kubernetes {
		p.Fact("Note:", "the snapshot has no Kubernetes keys")
	}

	if s.Salvage != nil {
		results.PrintSalvage(&p, s.Salvage)
	}
	if !r.inSet {
		s.CAWords(&p)
	}
	s.ManagedWords(&p)

	p.Line("To restore it:")
	for _, next := range r.next {
		p.Command(next)
	}
	return p.String()
}

// notInNames matches characters that must not be in a file name.
var notInNames = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// snapshotName returns a name for a new snapshot from the name of the cluster and the time.
func snapshotName(plane *topology.ControlPlane) string {
	cluster := ""
	if plane.Kubernetes != nil {
		cluster = plane.Kubernetes.Cluster
	}
	cluster = strings.Trim(notInNames.ReplaceAllString(cluster, "-"), "-.")
	return output.Joined("-", "etcd", output.Shorten(cluster, 40), notation.Stamp(plane.Time)) + ".db"
}
