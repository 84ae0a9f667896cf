package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchiveInstall returns the command "archive install".
func NewCmdArchiveInstall(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveInstallOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams, Pods: cli.PodOptions{Clients: true}}}
	cmd := &cobra.Command{
		Use:   "install [URL]",
		Short: "Start a continuous backup of this cluster",
		Long: `Runs an archiver pod in kube-system on each control-plane node. One is active
for each archive, and another takes over if it stops. An archiver only accesses
etcd and the archive, and keeps running while the API servers are down.
No image is pulled: this program is copied to the nodes, and runs in the API
server's image. For GitOps, use --image.

Run the command again to change a setting, and after a node has joined. Without
a URL, it keeps the current one. For the same URL, it keeps all settings that
you do not give, except --continue and --no-probe. To switch one off, give the
value none, or --secret='', or --unencrypted=false. If the new archivers are not
ready within --install-timeout, it rolls back to the previous ones.

URL is a directory on the control-plane nodes, s3://BUCKET/PREFIX (any
S3-compatible storage) or azure://CONTAINER/PREFIX. The command asks before it
creates a directory. If the nodes do not share it, each keeps and prunes a
complete archive on its own disk. If only some share it, nothing is installed.

For a bucket, the credentials and the endpoint that your variables select, as
for aws and az, are stored in a Secret. Without such a variable, installed
archivers keep theirs. For new ones, the command asks before it takes your
default profile. Without credentials, the pods use the cloud identity of their
nodes. The command first tests the permissions, which leaves two small objects
in probe/ at each URL.

The archive is encrypted. If you do not give a key, two keys are created in the
current directory. It must be outside the archive, and git must not track
archive-read.key there. Keep that key safe, outside the cluster.

With --keep-pki, a second container in each pod backs up the CAs and encryption
keys whenever they change. It mounts all files of its node; the archivers cannot
read them. A terminal offers that. --heartbeat is stored in the Secret. Both are
kept for the same URL, until you give --keep-pki=false or --heartbeat none.

With --keep, a CronJob runs "archive prune" daily, with its own credentials.
With --copy-to, a CronJob runs "archive copy" hourly, with variables such as
TO_AWS_ACCESS_KEY_ID. The archive records each new retention policy, so a
CronJob that a restore brings back refuses to apply an outdated one. To shorten
a tier, or to switch it off, name it in --give-up, or in --copy-give-up.

With --statefulset, one archiver runs in the Deployment NAME-etcd-archive, in
the StatefulSet's namespace, with the variables and Secrets of the etcd pods.
Run the command again after you change those. URL must be a bucket, and there
are no CronJobs.`,
		Example: `  # A directory, for two weeks, with the CAs
  kubectl etcd-restore archive install /var/backups/etcd --keep 14d --keep-pki

  # A bucket
  export AWS_ACCESS_KEY_ID=... AWS_SECRET_ACCESS_KEY=...
  kubectl etcd-restore archive install s3://backups/prod

  # Keep every point in time for 14 days, and one a day for 90 days
  export PRUNE_AWS_ACCESS_KEY_ID=... PRUNE_AWS_SECRET_ACCESS_KEY=...
  kubectl etcd-restore archive install s3://backups/prod \
    --keep 14d --keep-daily 90d

  # An etcd in a StatefulSet
  kubectl etcd-restore archive install s3://backups/milvus \
    --statefulset milvus/etcd

  # For GitOps, with a Secret of your own
  kubectl etcd-restore archive install s3://backups/prod --secret etcd-archive \
    --dry-run=client -o yaml`,
		Annotations: map[string]string{cli.AnnotationCluster: "", cli.AnnotationNeverLocal: "", archivecmd.Whole: "", archivecmd.OnNodes: ""},
		Args:        optional(oneURL),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.URL, err = urlOrInstalledIn(cmd.Context(), o.ClusterOptions, args); err != nil {
				return err
			}
			if at, onNode := notation.ParseNodePath(o.URL); onNode { // other commands name the directory like this, and all nodes have that path
				o.URL = at.File
			}
			o.takeRemovals()
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveInstallOptions contains the flags of archive install.
type ArchiveInstallOptions struct {
	*cli.ClusterOptions
	URL         string
	Image       string
	Secret      string
	Unencrypted bool
	Interval    time.Duration
	Continue    string
	Metrics     string
	Heartbeat   archivecmd.Heartbeat
	DryRun      string
	Timeout     time.Duration

	prune, copy jobFlags
	keepPKI     bool
	yes         bool
	noProbe     bool

	own     *pflag.FlagSet // the flags that other commands for a cluster do not have
	removed []string       // the flags that were given as none

	key     archive.Key // of the archivers; zero if it is in the user's Secret
	reached bool        // this machine has read the archive with the new credentials of the archivers
	warned  []string    // texts of the archive's risks that a warning has named

	directory *nodeapi.Bucket   // the directory of the archive; nil for a bucket, and if no node has answered
	onlyOn    notation.NodePath // that directory, if it is on a disk of the only node

	directories []*nodeapi.Bucket // one for each node if they have separate archives; otherwise only directory
	created     bool              // this command has created a directory
}

// AddFlags adds the flags to fs.
func (o *ArchiveInstallOptions) AddFlags(fs *pflag.FlagSet) {
	o.own = pflag.NewFlagSet("", pflag.ContinueOnError)
	o.own.SortFlags = fs.SortFlags
	o.addOwnFlags(o.own)

	o.ClusterOptions.AddFlags(fs)
	fs.AddFlagSet(o.own)
	o.StatefulSet.AddFlags(fs)
}

func (o *ArchiveInstallOptions) addOwnFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Image, "image", "", "`IMAGE` with etcdctl-snapshot-x, instead of copying this program to the nodes (default for printed objects: the image of this release)")
	fs.StringVar(&o.Secret, "secret", "", "`NAME` of a Secret in the namespace of the archivers that has "+archivepods.KeyName+" and the AWS_ or AZURE_ variables, instead of a new one")
	fs.BoolVar(&o.Unencrypted, "unencrypted", false, "do not encrypt the archive: everybody with access to it can read it")
	fs.DurationVar(&o.Interval, "interval", archivepods.DefaultInterval, "how often changes are stored")
	fs.StringVar(&o.Continue, "continue", "", "continue the `TIMELINE` of another cluster's archive, which this cluster replaces")
	fs.StringVar(&o.Metrics, "metrics", archivepods.DefaultMetrics, "`ADDRESS` on the nodes for Prometheus; :9379 if it runs elsewhere")

	o.Heartbeat.AddFlags(fs)
	o.Archives.Writing.AddFlags(fs)
	o.prune.addFlags(fs, archivepods.PruneJob)
	o.copy.addFlags(fs, archivepods.CopyJob)

	fs.BoolVar(&o.keepPKI, "keep-pki", false, "also back up the CAs and encryption keys, whenever they change; a reading key then gives administrator access to the cluster")
	fs.BoolVarP(&o.yes, "yes", "y", false, "ask nothing, and create the directory if its parent exists; does not imply --keep-pki")
	fs.BoolVar(&o.noProbe, "no-probe", false, "skip the tests of a directory, or of a bucket that only accepts some requests from the nodes")
	fs.StringVar(&o.DryRun, "dry-run", dryRunNone, "change nothing, and list the objects; with -o yaml, print them. Without a value, or with the `MODE` server, run the checks and keep the installed settings; with client, ignore what is installed")
	fs.Lookup("dry-run").NoOptDefVal = dryRunServer
	fs.DurationVar(&o.Timeout, "install-timeout", 5*time.Minute, "how long to wait for the first snapshot; 0 does not wait")
}

// Validate reports invalid and conflicting flags.
func (o *ArchiveInstallOptions) Validate() error {
	switch {
	case !slices.Contains([]string{dryRunNone, dryRunClient, dryRunServer}, o.DryRun):
		return fmt.Errorf("--dry-run must be none, client or server, not %q", o.DryRun)
	case o.Interval < time.Second || o.Interval > 24*time.Hour:
		return fmt.Errorf("--interval must be from 1s to 24h, not %s", o.Interval)
	case !slices.Contains([]string{"127.0.0.1:9379", "localhost:9379", ":9379", "0.0.0.0:9379", "[::]:9379"}, o.Metrics):
		return fmt.Errorf("--metrics must be 127.0.0.1:9379, or :9379 for all addresses, not %s", o.Metrics)
	case o.Image != "" && !isImageName(o.Image):
		return fmt.Errorf("--image must be the name of an image, such as registry.example.com/etcd-restore:0.1.0, not %q", o.Image)
	case o.Unencrypted && o.Archives.KeyFile != "":
		return errors.New("--unencrypted and --archive-key contradict each other")
	case o.Secret != "" && o.Archives.KeyFile != "":
		return errors.New("--secret and --archive-key contradict each other: the key is in the Secret")
	case o.Secret != "" && o.Archives.CustomerKeyFile != "":
		return errors.New("--secret and --sse-c-key contradict each other: the key is in the Secret, as " + archivecmd.CustomerKeyVariable)
	}

	if err := o.validatePKI(); err != nil {
		return err
	}
	if err := o.validateHeartbeat(); err != nil {
		return err
	}

	clusterErr := o.ClusterOptions.Validate() // it also sets the target of the hints, so it runs even if another flag is invalid
	if err := archivecmd.CheckLine(o.Continue); err != nil {
		return err
	}
	if err := targetOf(o.ClusterOptions).validate(o); err != nil {
		return err
	}
	if err := o.prune.validate(o.URL); err != nil {
		return err
	}
	if err := o.copy.validate(o.URL); err != nil {
		return err
	}
	return clusterErr
}

// isImageName reports whether kubelets accept the name of an image.
// Its pattern is too large to compile at each start of the program.
func isImageName(name string) bool {
	form := regexp.MustCompile(`^(([a-zA-Z0-9.-]+|\[[0-9a-fA-F:]+\])(:\d+)?/)?[a-z0-9]+([._/-]+[a-z0-9]+)*(:\w[\w.-]{0,127})?(@[a-z0-9]+:[0-9a-f]{32,})?$`)
	return form.MatchString(name)
}

// Run installs the archivers, waits until they archive, and installs the CronJobs.
func (o *ArchiveInstallOptions) Run(ctx context.Context) error {
	target := targetOf(o.ClusterOptions)
	o.keepImageOfSet(ctx, target)
	cfg, err := target.describe(ctx, o)
	if err != nil {
		return err
	}
	if o.DryRun == dryRunClient {
		return o.dryRunOffline(ctx, cfg)
	}

	in, err := target.plan(ctx, cfg)
	if err != nil {
		return err
	}
	if err := o.keepInstalled(in); err != nil {
		return err
	}
	if in.noJobs == "" {
		if in.plans, err = o.describeJobs(ctx, &in.jobs); err != nil {
			return err
		}
	}

	f := cli.Fleet(o.ClusterOptions, &fleet.Nodes{})
	defer o.disconnect(f)
	if cfg.Directory != "" { // only the nodes can check it
		if err := o.connect(ctx, f); err != nil {
			return err
		}
		if err := o.prepareDirectory(ctx, in, f); err != nil {
			return err
		}
	}
	if err := o.prepare(ctx, in); err != nil {
		return err
	}

	if cfg.Directory == "" && o.needsNodes() {
		if err := o.connect(ctx, f); err != nil {
			return err
		}
	}

	if o.DryRun == dryRunServer {
		return o.dryRun(ctx, in, f)
	}
	if in.Config.Image == "" {
		if err := in.CopyProgram(ctx, f.Nodes); err != nil {
			return err
		}
	}
	return o.install(ctx, in, f)
}

// needsNodes reports whether the installation cannot be complete without a connection to the nodes.
func (o *ArchiveInstallOptions) needsNodes() bool {
	return o.StatefulSet.Target == "" && (o.Image == "" || o.keepPKI)
}

// connect connects f to the nodes. If the installation works without them, it sets f.Why instead of returning an error.
func (o *ArchiveInstallOptions) connect(ctx context.Context, f *fleet.Fleet) error {
	connected, err := cli.Open(ctx, o.ClusterOptions)
	switch {
	case err == nil:
		*f = *connected
	case o.needsNodes() || ctx.Err() != nil:
		return err
	default:
		f.Why = err
	}
	return nil
}

func (o *ArchiveInstallOptions) disconnect(f *fleet.Fleet) {
	for _, directory := range o.directories {
		directory.Close()
	}
	o.Disconnect(f.Nodes)
}

// installation contains the archivers and the CronJobs that archive install creates.
type installation struct {
	*archivers.Installation
	namespace string
	set       string // name of the StatefulSet; "": a control plane
	noJobs    string // why there are no CronJobs; "": jobs is set
	jobs      archivepods.JobCluster
	plans     []*jobPlan
	nodes     []string // of the control plane, the oldest first; only set if each has its own archive
}

func (onHosts) validate(*ArchiveInstallOptions) error { return nil }

func (onHosts) describe(_ context.Context, o *ArchiveInstallOptions) (archivepods.Config, error) {
	return o.describe()
}

func (o onHosts) plan(ctx context.Context, cfg archivepods.Config) (*installation, error) {
	config, err := archiversConfig(o.ClusterOptions)
	if err != nil {
		return nil, err
	}
	cluster, err := archivepods.Connect(cli.ForManyRequests(config))
	if err != nil {
		return nil, err
	}

	in := &installation{namespace: archivepods.Namespace}
	if in.jobs, err = cli.ConnectJobs(config); err != nil {
		return nil, err
	}

	if err := cli.AwaitServer(ctx, config); err != nil {
		return nil, err
	}

	explain := func(err error) error { return cli.PlainError(config.Host, err) }
	in.Installation, err = archivers.Plan(ctx, cli.Fleet(o.ClusterOptions, nil), cluster, cfg, explain)
	return in, err
}

// install installs the archivers, and then the CronJobs.
func (o *ArchiveInstallOptions) install(ctx context.Context, in *installation, f *fleet.Fleet) error {
	if err := checkJobs(ctx, in.jobs, in.plans, in.Config); err != nil {
		return err
	}
	if err := o.decidePKI(ctx, in); err != nil {
		return err
	}

	ready, err := in.Run(ctx, o.Timeout)
	if err != nil {
		if len(in.plans) > 0 {
			o.Say("no CronJob was installed or changed")
		}
		return err
	}

	report := archiveInstalled{
		TypeMeta: cli.Kind("ArchiveInstalled"), URL: o.URL, Nodes: ready.Nodes, Ready: ready.Ready,
		target: o.Hints(), encrypted: !o.Unencrypted, onlyOn: o.onlyOn,
	}
	if report.Jobs, err = o.applyJobs(ctx, in); err != nil {
		return err
	}
	report.set = in.set
	report.setArchives(in.nodes, o.directories)
	report.keepsPKI = o.keepPKI
	report.heartbeat = in.Config.Data[archivepods.HeartbeatName] != nil
	report.JobsUnknown = in.noJobs

	var pkiErr error
	if o.Timeout > 0 {
		plane := o.finish(ctx, in, f, &report)
		if o.keepPKI && !report.pkiStored {
			report.PKI, pkiErr = o.storePKI(ctx, in, f, plane)
		}
	}

	report.ReadKey = o.readKeyFile(ctx, in)
	report.Changed = o.created || report.PKI != nil || in.hasChanged(ctx)
	if err := o.PrintDone(o.Streams, "the archivers are installed", report); err != nil {
		return err
	}
	if pkiErr != nil {
		return o.pkiNotStored(pkiErr)
	}
	return nil
}

// prepare determines the credentials and the nodes of the CronJobs, and tries the stores.
func (o *ArchiveInstallOptions) prepare(ctx context.Context, in *installation) error {
	if err := o.useSecrets(ctx, &in.Config, in.Before); err != nil {
		return err
	}
	if err := o.checkSecret(ctx, in.Cluster, in.namespace); err != nil {
		return err
	}
	if err := equipJobs(ctx, in.plans, in.Config); err != nil {
		return err
	}
	if err := o.placeJobs(ctx, in); err != nil {
		return err
	}
	for _, p := range in.plans {
		if err := o.checkConsent(ctx, in, p); err != nil {
			return err
		}
	}
	return o.probeStores(ctx, in.Cluster, in.Config, in.plans)
}

// finish reports what the running archivers have found, and removes older programs, which no pod uses any more. It
// returns the state of the nodes, or nil if they were not asked.
func (o *ArchiveInstallOptions) finish(ctx context.Context, in *installation, nodes *fleet.Fleet, report *archiveInstalled) *topology.ControlPlane {
	o.sayNew(in.Cluster.Warnings(ctx))
	plane := o.addOutlook(ctx, nodes, in.Config, report)
	report.pkiStored = hasCurrentPKI(archiveOf(plane), in.keepsKey())
	if in.Config.Program == "" {
		return plane
	}

	if err := in.RemoveOlderPrograms(ctx, nodes.Nodes); err != nil {
		o.Say("warning: older versions of this program remain on the nodes: %v", err)
	}
	return plane
}

// sayNew prints the warnings of the archivers, except those about risks that an earlier warning has named.
func (o *ArchiveInstallOptions) sayNew(warnings []string) {
	for _, warning := range warnings {
		if !slices.ContainsFunc(o.warned, func(risk string) bool { return strings.Contains(warning, risk) }) {
			o.Say("%s", warning)
		}
	}
}

// withoutKubernetes returns the end of a hint for a user whose etcd may have no API servers.
func withoutKubernetes() hint.Advice {
	return hint.Advise("for an etcd without Kubernetes, see: %s", hint.SnapshotX("archive").Switch("help"))
}

// archiversConfig returns the configuration for the API server that runs the archivers.
func archiversConfig(o *cli.ClusterOptions) (*rest.Config, error) {
	config, err := o.RESTConfig()
	if err != nil && !errors.Is(err, cli.ErrKubeconfig) {
		return nil, output.WithHint(fmt.Errorf("archivers are pods, so this command needs an API server: %w", err), "give a kubeconfig, such as a copy of "+nodesetup.AdminConfig+" of a control-plane node: --kubeconfig FILE; %s", withoutKubernetes())
	}
	return config, err
}

// checkSecret returns an error if the Secret in --secret is missing, because the pods would wait for
// it.
func (o *ArchiveInstallOptions) checkSecret(ctx context.Context, cluster *archivepods.Cluster, namespace string) error {
	if o.Secret == "" {
		return nil
	}

	data, err := cluster.Secret(ctx, o.Secret)
	if err != nil {
		return err
	}
	usable := data != nil && (o.Unencrypted || data[archivepods.KeyName] != nil)
	if usable {
		return nil
	}
	return exitcode.Usage(output.WithHint(fmt.Errorf("--secret: there is no Secret %s in %s that has %s", o.Secret, namespace, archivepods.KeyName),
		"create it first, or omit --secret to have it created"))
}

// archiverArguments returns the flags that the archivers get from this command.
func (o *ArchiveInstallOptions) archiverArguments() []string {
	args := append([]string{"--interval", o.Interval.String(), "--metrics", o.Metrics}, o.Archives.Arguments()...)
	if o.Continue != "" {
		args = append(args, "--continue", o.Continue)
	}
	return args
}

// describe returns the configuration without its secrets.
func (o *ArchiveInstallOptions) describe() (cfg archivepods.Config, err error) {
	cfg = archivepods.Config{URL: o.URL, Image: o.Image, Secret: o.Secret, Encrypted: !o.Unencrypted, Settings: map[string]string{}, Data: map[string][]byte{}}
	cfg.Arguments = o.archiverArguments()
	cfg.KeepPKI = o.keepPKI

	if cfg.Directory, err = bucket.Directory(o.URL); err != nil {
		return cfg, err
	}
	if cfg.Directory != "" && !path.IsAbs(cfg.Directory) {
		return cfg, exitcode.Usage(output.WithHint(fmt.Errorf("%w: %s is a directory here, not on the nodes", bucket.ErrURL, cfg.Directory),
			"give its absolute path there, such as /mnt/backups, or the URL of a bucket"))
	}

	if err := o.Archives.Check(o.URL); err != nil {
		return cfg, exitcode.Usage(err)
	}
	if cfg.Directory != "" {
		return cfg, nil
	}
	cfg.Settings, err = bucket.SettingsFor(o.URL, os.Getenv)
	return cfg, err
}
