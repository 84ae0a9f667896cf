package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeRebuild returns the command "node rebuild".
func NewCmdNodeRebuild(n *NodeOptions) *cobra.Command {
	o := &NodeRebuildOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:   "rebuild SNAPSHOT",
		Short: "Rebuild a lost cluster on this new machine",
		Long: `Use node rebuild when all control-plane machines are lost. It needs a snapshot
and the files of /etc/kubernetes/pki. Workers and their pods keep running. The
machine needs kubeadm, kubelet and a container runtime for the old Kubernetes
version, and must not have been in a cluster.

The data is restored, and kubeadm creates the control plane. A failure before
the API server is ready rolls back all changes. After a crash, use "node resume"
or "node rollback". At the end, the command prints how other machines can join.`,
		Example: `  # The archive contains the data and the files of "archive keep-pki"
  sudo kubectl etcd-restore node rebuild s3://backups/prod \
    --archive-key archive-read.key --assert-destroyed cp1,cp2,cp3

  # The files of the old /etc/kubernetes/pki are in /root/pki, and the API
  # server has a new address
  sudo kubectl etcd-restore node rebuild snapshot.db --pki /root/pki \
    --assert-destroyed cp1 --endpoint api.example.com:6443`,
		Args: command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Source = args[0]
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// NodeRebuildOptions contains the flags of node rebuild.
type NodeRebuildOptions struct {
	*NodeOptions
	Source   string
	Cluster  cli.RebuildOptions
	Machine  MachineOptions
	Settings settings.Settings
	DryRun   bool
	Yes      bool
	Archive  string // source of the snapshot, if a workstation has sent the file
}

// AddFlags adds the flags to fs.
func (o *NodeRebuildOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Archive, "from-archive", "", "`URL` of the archive that contains the snapshot")
	fs.Lookup("from-archive").Hidden = true
	o.Cluster.AddFlags(fs)
	o.Machine.AddFlags(fs)
	cli.NodeRebuildFlags.Add(fs, &o.Settings)
	fs.BoolVar(&o.DryRun, "dry-run", false, "only show what would be done")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
}

// Validate reports invalid and conflicting flags.
func (o *NodeRebuildOptions) Validate() error {
	if o.RootFS != "" {
		return errors.New("--rootfs is only for inspecting a node: a rebuild runs on the new machine itself")
	}
	return cli.NodeRebuildFlags.Validate(o.Settings)
}

// Run rebuilds the cluster.
func (o *NodeRebuildOptions) Run(ctx context.Context) error {
	if err := o.checkRuns(); err != nil {
		return err
	}

	file, err := o.Archives.File(ctx, o.Source)
	if err != nil {
		return err
	}
	in := &snapshot.Input{Path: file}
	defer in.Close()
	f, err := in.Open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()

	pki, err := o.pki(ctx, file)
	if err != nil {
		return err
	}
	config, err := o.Cluster.ReadConfig()
	if err != nil {
		return err
	}

	plan, err := noderebuild.Make(ctx, o.Node(), noderebuild.Request{
		Machine: o.Machine.machine(o.Cluster.Network, o.Cluster.IgnorePreflight), Snapshot: f, Config: config, PKI: pki, Endpoint: o.Cluster.Endpoint, Destroyed: o.Cluster.Destroyed,
		Archive: cmp.Or(o.Archive, o.Archives.URL(file)), AllowCorrupt: o.Cluster.AllowCorrupt,
	})
	if err != nil {
		return err
	}

	say := func(format string, args ...any) { fmt.Fprintf(o.Streams.ErrOut, format+"\n", args...) }
	if err := o.Cluster.CheckLater(ctx, &o.Archives, file, say); err != nil {
		return err
	}

	if o.DryRun {
		return o.Print(o.Streams.Out, results.RebuildPlan{Plan: plan})
	}

	cli.Show(o.Streams, results.RebuildPlan{Plan: plan})
	if err := cli.Confirm(ctx, o.Streams, o.Yes, "Rebuild the cluster on this machine?"); err != nil {
		return err
	}

	return o.begin(ctx, o.Settings, func(folder *journal.Folder, work noderun.Options) (*journal.Run, error) {
		work.Snapshot = in
		return noderebuild.Run(ctx, folder, plan, work)
	})
}

// pki returns the directory with the CA files. Workstations send them as a tar archive.
func (o *NodeRebuildOptions) pki(ctx context.Context, snapshot string) (string, error) {
	if o.Cluster.PKI != cli.Stdin {
		return o.Archives.PKIFolder(ctx, o.Cluster.PKI, snapshot)
	}
	files, err := bounded.Read(o.Streams.In, bounded.PKI)
	if err != nil {
		return "", err
	}
	return o.Archives.Unpack(files, "standard input")
}

// rebuildReport is the output of node rebuild -o json.
type rebuildReport struct {
	cli.TypeMeta
	Run       string `json:"run"`
	Outcome   string `json:"outcome"` // complete, rolled back
	Member    string `json:"member"`
	ClusterID string `json:"clusterID"`             // "" if the machine has joined the cluster
	Endpoint  string `json:"controlPlaneEndpoint"`  // "" if the machine has joined the cluster
	Join      string `json:"joinCommand,omitempty"` // for other control-plane nodes, valid for two hours

	plan *noderebuild.Plan
}

func newRebuildReport(run *journal.Run) rebuildReport {
	r := rebuildReport{TypeMeta: cli.Kind("NodeRebuild"), Run: run.Name, Outcome: string(run.State().Outcome)}
	plan, err := noderebuild.Decode(run.Plan())
	if err != nil { // a run with an invalid plan cannot be opened
		return r
	}
	r.plan = plan
	r.Member = plan.Member
	r.ClusterID = plan.ClusterID
	r.Endpoint = plan.Endpoint
	return r
}

// createJoinCommand uploads the certificates and creates a token, if the run has rebuilt a cluster. It returns the
// command with which other machines join, or "". An error is only a warning, because the run is complete.
func (o *NodeOptions) createJoinCommand(ctx context.Context, r rebuildReport) string {
	if r.Outcome != string(journal.Complete) || r.plan == nil || r.plan.Snapshot == "" || ctx.Err() != nil {
		return ""
	}
	join, err := r.plan.JoinCommand(ctx)
	if err != nil {
		o.printWarnings([]string{"no command to join other machines was created: " + output.Clean(err.Error())})
		return ""
	}
	return join
}

// Words returns the result as text for the user.
func (r rebuildReport) Words() string {
	var p output.Page
	if r.Outcome == string(journal.RolledBack) {
		p.Section("Rolled back: run %s. All changes to this machine were undone.", r.Run)
		return p.String()
	}

	if r.ClusterID == "" {
		p.Section("%s has joined the other control-plane nodes: run %s", r.Member, r.Run)
		return p.String()
	}

	p.Section("The cluster is running again: run %s", r.Run)
	p.Fact("Member:", "%s of the new cluster %s", r.Member, r.ClusterID)
	p.Fact("API server:", "%s, the endpoint for all nodes", r.plan.Server())
	results.PrintWorkerSteps(&p, r.plan)

	if r.Join == "" {
		p.Section("To join other control-plane machines, run the output of this command on each:")
		p.Command("kubeadm token create --print-join-command --certificate-key \\")
		p.Command("  $(kubeadm init phase upload-certs --upload-certs | tail -n 1)")
	} else {
		p.Section("Within two hours, run this on each other control-plane machine:")
		p.Command(r.Join)
	}

	p.Section("Then")
	p.Command(hint.Plugin("status").For(cli.Unconnected()))
	results.PrintKubeconfig(&p)
	results.PrintArchiveAgain(&p, r.plan.Archive, cli.Unconnected())
	return p.String()
}
