package cluster

import (
	"cmp"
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
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/internal/archivejobs"
	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/archiverstatus"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archiveinput"
	"github.com/etcd-restore/etcd-restore/plugins/internal/buildinfo"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchiveInstall returns the command "archive install".
func NewCmdArchiveInstall(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &ArchiveInstallOptions{ClusterOptions: &shared.ClusterOptions{Options: opts, Streams: streams, Pods: shared.PodOptions{Clients: true}}}
	cmd := &cobra.Command{
		Use:   "install URL",
		Short: "Archive this cluster from now on",
		Long: `Archive this cluster from now on. A pod on each control-plane node runs an
archiver: one of them writes, and another one takes over if it stops. The pods
run in kube-system, and can only access etcd and a certificate for it. They keep
running while no API server answers. Run the command again to change a setting,
and after a node has joined. If the new archivers are not ready within
--timeout, the previous ones are installed again.

No image has to be pulled: this program is copied to the nodes, as for all other
commands, and the pods use the image of the API servers. If you manage the
objects with GitOps, use --image.

URL is s3://BUCKET/PREFIX for any store with the S3 API, or
azure://CONTAINER/PREFIX for Azure Blob Storage, or a directory that is shared
by all control-plane nodes. The credentials and the endpoint of this machine are
used, as by the commands aws and az, and stored in a Secret. Without
credentials, the pods use the role of their machines.

The archive is encrypted. If you do not give a key, two keys are created in the
current directory. Keep archive-read.key safe, and not in the cluster.

With --keep, a CronJob runs "archive prune" once a day. It needs credentials of
its own, in variables such as PRUNE_AWS_ACCESS_KEY_ID, or in --prune-secret.
With --copy-to, a CronJob runs "archive copy" once an hour, with variables such
as TO_AWS_ACCESS_KEY_ID. If you install again without these flags, the CronJobs
keep their settings. --no-prune and --no-copy remove them.

First, the command tries each kind of request with the new credentials. This
leaves two small objects in the folder probe/ of each store.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.RolledBack, exitcode.NeedsPerson, exitcode.Refused, exitcode.Interrupted),
		Example: `  export AWS_ACCESS_KEY_ID=... AWS_SECRET_ACCESS_KEY=...
  kubectl etcd-restore archive install s3://backups/prod

  # Keep every point in time for 14 days, and one a day for 90 days
  export PRUNE_AWS_ACCESS_KEY_ID=... PRUNE_AWS_SECRET_ACCESS_KEY=...
  kubectl etcd-restore archive install s3://backups/prod \
    --keep 14d --keep-daily 90d

  # For GitOps, with a Secret of your own
  kubectl etcd-restore archive install s3://backups/prod --secret etcd-archive \
    --dry-run=client -o yaml`,
		Annotations: map[string]string{shared.AnnotationCluster: "", archiveinput.Whole: ""},
		Args:        oneURL,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.URL = args[0]
			return command.Run(cmd, o)
		},
	}
	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveInstallOptions contains the flags of archive install.
type ArchiveInstallOptions struct {
	*shared.ClusterOptions
	URL         string
	Image       string
	Secret      string
	Unencrypted bool
	Interval    time.Duration
	Continue    string
	Metrics     string
	DryRun      string
	Timeout     time.Duration

	prune, copy jobFlags
	noProbe     bool

	key     archive.Key // of the archivers; zero if it is in the user's Secret
	reached bool        // this machine has read the archive with the new credentials of the archivers
}

// AddFlags adds the flags to fs.
func (o *ArchiveInstallOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	fs.StringVar(&o.Image, "image", "", "`IMAGE` with etcdctl-snapshot-x, instead of copying this program to the nodes (default with --dry-run: the image of this release)")
	fs.StringVar(&o.Secret, "secret", "", "`NAME` of a Secret in kube-system that has "+archivepods.KeyName+" and the AWS_ or AZURE_ variables, instead of a new one")
	fs.BoolVar(&o.Unencrypted, "unencrypted", false, "do not encrypt the archive: everybody with access to it can read it")
	fs.DurationVar(&o.Interval, "interval", 10*time.Second, "how often changes are stored")
	fs.StringVar(&o.Continue, "continue", "", "continue the `TIMELINE` of another cluster's archive, which this cluster replaces")
	fs.StringVar(&o.Metrics, "metrics", "127.0.0.1:9379", "`ADDRESS` on the nodes for Prometheus; :9379 if it runs elsewhere")
	o.Archives.Writing.AddFlags(fs)
	o.prune.addFlags(fs, archivejobs.Prune)
	o.copy.addFlags(fs, archivejobs.Copy)
	fs.BoolVar(&o.noProbe, "no-probe", false, "do not try each kind of request from this machine, because the store only accepts some of them from the nodes")
	fs.StringVar(&o.DryRun, "dry-run", "none", "client: only list the objects; with -o yaml, print them")
	fs.Lookup("dry-run").NoOptDefVal = "client"
	fs.DurationVar(&o.Timeout, "timeout", 5*time.Minute, "how long to wait for the first snapshot; 0 does not wait")
}

// Validate reports invalid and conflicting flags.
func (o *ArchiveInstallOptions) Validate() error {
	switch {
	case o.DryRun != "none" && o.DryRun != "client":
		return fmt.Errorf("--dry-run must be none or client, not %s", o.DryRun)
	case o.Interval < time.Second || o.Interval > 24*time.Hour:
		return fmt.Errorf("--interval must be from 1s to 24h, not %s", o.Interval)
	case !slices.Contains([]string{"127.0.0.1:9379", "localhost:9379", ":9379", "0.0.0.0:9379", "[::]:9379"}, o.Metrics):
		return fmt.Errorf("--metrics must be 127.0.0.1:9379, or :9379 for all addresses, not %s", o.Metrics)
	case o.Image != "" && !imageName.MatchString(o.Image):
		return fmt.Errorf("--image must be the name of an image, such as registry.example.com/etcd-restore:0.1.0, not %q", o.Image)
	case o.Unencrypted && o.Archives.KeyFile != "":
		return errors.New("--unencrypted and --archive-key contradict each other")
	case o.Secret != "" && o.Archives.KeyFile != "":
		return errors.New("--secret and --archive-key contradict each other: the key is in the Secret")
	case o.Secret != "" && o.Archives.CustomerKeyFile != "":
		return errors.New("--secret and --sse-c-key contradict each other: the key is in the Secret, as " + archiveinput.CustomerKeyVariable)
	}
	return cmp.Or(archiveinput.CheckLine(o.Continue), o.prune.validate(o.URL), o.copy.validate(o.URL), o.ClusterOptions.Validate())
}

// imageName matches image names that kubelets accept.
var imageName = regexp.MustCompile(`^(([a-zA-Z0-9.-]+|\[[0-9a-fA-F:]+\])(:\d+)?/)?[a-z0-9]+([._/-]+[a-z0-9]+)*(:\w[\w.-]{0,127})?(@[a-z0-9]+:[0-9a-f]{32,})?$`)

// Run installs the archivers, waits until they archive, and installs the CronJobs.
func (o *ArchiveInstallOptions) Run(ctx context.Context) error {
	in := &installation{begun: time.Now()}
	var err error
	if in.cfg, err = o.describe(); err != nil {
		return err
	}
	if o.DryRun == "client" {
		return o.dryRun(ctx, in.cfg)
	}
	if err := o.inspect(ctx, in); err != nil {
		return err
	}
	if err := o.prepare(ctx, in); err != nil {
		return err
	}
	nodes := &shared.Nodes{}
	if o.Image == "" {
		if nodes, err = o.bringProgram(ctx, in.cluster, &in.cfg); err != nil {
			return err
		}
		defer o.Leave(nodes)
	}
	if err := checkJobs(ctx, in.jobs, in.plans, in.cfg); err != nil {
		return err
	}
	report := archiveInstalled{TypeMeta: shared.Kind("ArchiveInstalled"), URL: o.URL, program: o.Program, way: o.Way(), encrypted: !o.Unencrypted}
	if err := o.applyArchivers(ctx, in, &report); err != nil {
		if len(in.plans) > 0 {
			o.Say("no CronJob was installed or changed")
		}
		return err
	}
	if report.Jobs, err = o.applyJobs(ctx, in.jobs, in.plans, in.cfg); err != nil {
		return err
	}
	if o.Timeout > 0 {
		o.finish(ctx, in, nodes, &report)
	}
	return o.PrintDone(o.Streams, "the archivers are installed", report)
}

// installation contains what the steps of archive install have in common.
type installation struct {
	begun   time.Time
	host    string // of the API server
	cluster *archivepods.Cluster
	jobs    archivejobs.Cluster
	before  archivepods.Installation
	cfg     archivepods.Config
	plans   []*jobPlan
}

// inspect connects to the cluster, and reads its archivers and the settings of its etcd.
func (o *ArchiveInstallOptions) inspect(ctx context.Context, in *installation) error {
	config, err := archiversConfig(o.ClusterOptions)
	if err != nil {
		return err
	}
	in.host = config.Host
	if in.cluster, err = archivepods.Connect(shared.ForManyRequests(config)); err != nil {
		return err
	}
	if in.jobs, err = connectJobs(config); err != nil {
		return err
	}
	if err := shared.AwaitServer(ctx, config); err != nil {
		return err
	}
	if in.before, err = in.cluster.Installation(ctx); err != nil {
		return shared.PlainError(in.host, err)
	}
	if in.cfg.PKI, err = in.cluster.PKI(ctx); err != nil {
		return shared.PlainError(in.host, err)
	}
	if in.cfg.Etcd, err = in.cluster.External(ctx); err != nil {
		return shared.PlainError(in.host, err)
	}
	return nil
}

// prepare determines the credentials and the CronJobs, and tries the stores.
func (o *ArchiveInstallOptions) prepare(ctx context.Context, in *installation) (err error) {
	if err := o.useSecrets(ctx, &in.cfg, in.before); err != nil {
		return err
	}
	if err := o.checkSecret(ctx, in.cluster); err != nil {
		return err
	}
	if in.plans, err = o.planJobs(ctx, &in.jobs, in.cfg); err != nil {
		return err
	}
	return o.probeStores(ctx, in.cluster, in.cfg, in.plans)
}

// applyArchivers installs the archivers and waits for them. If they fail, it installs the previous ones again.
func (o *ArchiveInstallOptions) applyArchivers(ctx context.Context, in *installation, report *archiveInstalled) error {
	objects, err := in.cfg.Objects()
	if err != nil {
		return err
	}
	left := o.Timeout - time.Since(in.begun)
	if o.Timeout > 0 && left <= 0 {
		return output.WithHint(fmt.Errorf("nothing was changed: it took longer than --timeout %s to reach the nodes", o.Timeout), "use a longer --timeout")
	}
	back := func() error { return bringBack(ctx, in.cluster, in.before, objects) }
	if err := in.cluster.Apply(ctx, objects); err != nil {
		return errors.Join(shared.PlainError(in.host, err), back())
	}
	if o.Timeout <= 0 {
		return nil
	}
	if err := o.await(ctx, left, in.cluster, report); err != nil {
		return o.unwell(ctx, err, in.before.Exists, back)
	}
	return nil
}

// finish reports what the running archivers have found, and removes older programs, which no pod uses any more.
func (o *ArchiveInstallOptions) finish(ctx context.Context, in *installation, nodes *shared.Nodes, report *archiveInstalled) {
	for _, warning := range in.cluster.Warnings(ctx) {
		o.Say("%s", warning)
	}
	o.addOutlook(ctx, nodes, in.cfg, report)
	_, errs := askAll[string](ctx, nodes.All, "node", "archiver", "--only", "--needs", in.cfg.Etcd.CertFile)
	if err := errors.Join(errs...); err != nil {
		o.Say("warning: older programs are left on the nodes: %v", err)
	}
}

// withoutKubernetes is the end of a hint for a user whose etcd may have no API servers.
const withoutKubernetes = "; for an etcd without Kubernetes, see: etcdctl-snapshot-x archive --help"

// archiversConfig returns the configuration for the API server that runs the archivers.
func archiversConfig(o *shared.ClusterOptions) (*rest.Config, error) {
	config, err := o.RESTConfig()
	if err != nil && !errors.Is(err, shared.ErrKubeconfig) {
		return nil, output.WithHint(fmt.Errorf("archivers are pods, so this command needs an API server: %w", err), "give a kubeconfig: --kubeconfig FILE"+withoutKubernetes)
	}
	return config, err
}

// checkSecret returns an error if the Secret in --secret is missing, because the pods would wait for
// it.
func (o *ArchiveInstallOptions) checkSecret(ctx context.Context, cluster *archivepods.Cluster) error {
	if o.Secret == "" {
		return nil
	}
	data, err := cluster.Secret(ctx, o.Secret)
	if err != nil || data != nil && (o.Unencrypted || data[archivepods.KeyName] != nil) {
		return err
	}
	return exitcode.Usage(output.WithHint(fmt.Errorf("--secret: there is no Secret %s in %s that has %s", o.Secret, archivepods.Namespace, archivepods.KeyName),
		"make it first, or leave out --secret to have one made"))
}

// await waits until all archivers are ready.
func (o *ArchiveInstallOptions) await(ctx context.Context, left time.Duration, cluster *archivepods.Cluster, report *archiveInstalled) error {
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer o.Waiting(fmt.Sprintf("all archivers to be ready, for up to %s", shared.Seconds(left)))()
	last := ""
	var trust trust
	return cluster.Wait(ctx, func(p archivepods.Progress) {
		report.Nodes, report.Ready = p.Nodes, p.Ready
		if hopeless(p.Says) || trust.over(p.Says, time.Now()) {
			end(archivepods.ErrNotArchiving)
		} else if p.Says != "" && p.Says != last {
			o.Say("%s", p.Says)
			last = p.Says
		}
	})
}

// hopeless reports whether an archiver has an error that waiting does not fix. The errors arrive as
// text.
func hopeless(says string) bool {
	return slices.ContainsFunc([]error{bucket.ErrURL, bucket.ErrSetting, bucket.ErrDenied, archive.ErrKey, archive.ErrForged}, func(err error) bool {
		return strings.Contains(says, err.Error())
	})
}

// vouching is the time that the archivers have to confirm that a restored cluster is the right one. A
// machine that joined after the restore cannot confirm it.
const vouching = 30 * time.Second

// trust measures how long an archiver refuses the cluster because the archive belongs to another one.
type trust struct{ refused time.Time } // start of the current refusal

// over reports whether the time for a confirmation is over.
func (t *trust) over(says string, now time.Time) bool {
	if !strings.Contains(says, archiverstatus.Never) {
		t.refused = time.Time{}
		return false
	}
	if t.refused.IsZero() {
		t.refused = now
	}
	return now.Sub(t.refused) > vouching
}

var (
	// ErrUnwell is returned if archivers were installed and do not work.
	ErrUnwell = errors.New("installed, but")
	// ErrAsBefore is returned if the previous archivers were installed again.
	ErrAsBefore = errors.New("the new archivers failed, and the previous ones were installed again")
)

// unwell installs the previous archivers again, if there were any.
func (o *ArchiveInstallOptions) unwell(ctx context.Context, err error, existed bool, back func() error) error {
	switch {
	case ctx.Err() != nil:
		return output.WithHint(err, "the new archivers are installed, and keep running; to see their progress: %s", o.Command("archive status"))
	case !existed:
		return fmt.Errorf("%w %w", ErrUnwell, err)
	}
	if failed := back(); failed != nil {
		return output.WithHint(fmt.Errorf("%w %w; and the previous archivers could not be installed again: %w", ErrUnwell, err, failed), "install them again with their previous flags")
	}
	return output.WithHint(fmt.Errorf("%w: %w", ErrAsBefore, err), "fix that, and install again; if only the first snapshot takes long, use a longer --timeout")
}

// bringBack installs the previous archivers again. It also works after Ctrl-C.
func bringBack(ctx context.Context, cluster *archivepods.Cluster, before archivepods.Installation, objects []*unstructured.Unstructured) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shared.NodeTimeout)
	defer cancel()
	return cluster.BringBack(ctx, before, objects)
}

// describe returns the configuration without its secrets.
func (o *ArchiveInstallOptions) describe() (cfg archivepods.Config, err error) {
	cfg = archivepods.Config{URL: o.URL, Image: o.Image, Secret: o.Secret, Encrypted: !o.Unencrypted, Settings: map[string]string{}, Data: map[string][]byte{}}
	cfg.Arguments = []string{"--interval", o.Interval.String(), "--metrics", o.Metrics}
	cfg.Arguments = append(cfg.Arguments, o.Archives.Arguments()...)
	if o.Continue != "" {
		cfg.Arguments = append(cfg.Arguments, "--continue", o.Continue)
	}
	if cfg.Directory, err = bucket.Directory(o.URL); err != nil {
		return cfg, err
	}
	if cfg.Directory != "" && !path.IsAbs(cfg.Directory) {
		return cfg, exitcode.Usage(output.WithHint(fmt.Errorf("%w: %s is a directory here, not on the nodes", bucket.ErrURL, cfg.Directory),
			"give its absolute path there, such as /mnt/backups, or the URL of a bucket"))
	}
	if err := o.Archives.Check(o.URL); err != nil || cfg.Directory != "" {
		return cfg, exitcode.Usage(err)
	}
	cfg.Settings, err = bucket.SettingsFor(o.URL, os.Getenv)
	return cfg, err
}

// bringProgram copies this program to all nodes. Nodes that are down can get it later.
func (o *ArchiveInstallOptions) bringProgram(ctx context.Context, cluster *archivepods.Cluster, cfg *archivepods.Config) (*shared.Nodes, error) {
	var err error
	if cfg.Image, err = cluster.Image(ctx); err != nil {
		return nil, err
	}
	nodes, err := connect(ctx, o.ClusterOptions)
	if err != nil {
		return nil, err
	}
	if len(cfg.Etcd.Endpoints) > 0 {
		if err := dropEtcdHosts(ctx, nodes); err != nil {
			return nil, err
		}
	}
	if cfg.PKI == "" { // the note is missing if kubeadm did not create this cluster
		reports, errs := askAll[toldStatus](ctx, nodes.All, "node", "status", "-o", "json")
		if err := errors.Join(errs...); err != nil {
			return nil, errors.Join(err, nodes.Close())
		}
		if cfg.Etcd = inUnits(reports); len(cfg.Etcd.Endpoints) == 0 {
			if err := placeless(reports); err != nil {
				return nil, errors.Join(err, nodes.Close())
			}
		}
	}
	paths, errs := askAll[string](ctx, nodes.All, "node", "archiver", "--needs", cfg.Etcd.CertFile)
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	for _, n := range nodes.Failed {
		o.Say("warning: %s cannot be reached, and will not archive: %v. When it is back, run this command again", n.Name, n.Err)
	}
	cfg.Program = paths[0] // the program has the same path on all nodes
	return nodes, nil
}

// dropEtcdHosts closes the connections to hosts that only run etcd, because no pod runs there. It returns an error
// if no other node is left.
func dropEtcdHosts(ctx context.Context, nodes *shared.Nodes) error {
	roles, errs := askAll[struct{ APIServer bool }](ctx, nodes.All, "node", "role")
	var kept []transport.Node
	for i, n := range nodes.All {
		if errs[i] != nil || roles[i].APIServer {
			kept = append(kept, n)
		} else {
			_ = n.Close() // nothing was changed on it
		}
	}
	if nodes.All = kept; len(kept) > 0 {
		return nil
	}
	causes := []error{errors.New("only hosts of etcd were reached, but archivers run on the control-plane nodes")}
	for _, n := range nodes.Failed {
		causes = append(causes, fmt.Errorf("%s: %w", n.Name, n.Err))
	}
	return output.WithHint(errors.Join(causes...), "add these nodes: --ssh root@HOST,root@HOST ...")
}

// inUnits returns the endpoints and certificates of an etcd that systemd units run on these nodes.
func inUnits(nodes []toldStatus) (etcd archivepods.External) {
	for _, n := range nodes {
		if n.Etcd.Unit != "" {
			etcd.Endpoints = append(etcd.Endpoints, n.Etcd.ClientURLs...)
			etcd.CAFile, etcd.CertFile, etcd.KeyFile = n.Etcd.Client["cacert"], n.Etcd.Client["cert"], n.Etcd.Client["key"]
		}
	}
	return etcd
}

// placeless returns an error if a distribution manages etcd on these nodes, and it is not known where pods find
// its certificates.
func placeless(nodes []toldStatus) error {
	for i := range nodes {
		plane := topology.ControlPlane{Nodes: []topology.Node{{Report: &nodes[i].Report}}}
		if managed(&plane) {
			return output.WithHint(fmt.Errorf("archivers cannot run in this cluster: %s manages etcd, and its certificates may be anywhere", nodes[i].Layout.Name),
				"run an archiver on a machine that can access etcd: etcdctl-snapshot-x archive URL --endpoints URL --cacert FILE --cert FILE --key FILE")
		}
	}
	return nil
}

// releaseImage returns the image of this release.
func releaseImage() (string, error) {
	version, released := strings.CutPrefix(buildinfo.Read().Version, "v")
	if !released || strings.ContainsAny(version, "-+") {
		return "", exitcode.Usage(output.WithHint(errors.New("this program is not a release, so it has no image"), "give one with etcdctl-snapshot-x: --image IMAGE"))
	}
	return "ghcr.io/etcd-restore/etcd-restore:" + version, nil
}

// dryRun prints the objects, without contacting the cluster or a store.
func (o *ArchiveInstallOptions) dryRun(ctx context.Context, cfg archivepods.Config) error {
	if err := o.useSecrets(ctx, &cfg, archivepods.Installation{}); err != nil {
		return err
	}
	plans, err := o.planJobs(ctx, nil, cfg)
	if err != nil {
		return err
	}
	if cfg.Image == "" && o.Format != shared.Text {
		if cfg.Image, err = releaseImage(); err != nil {
			return err
		}
	}
	objects, err := cfg.Objects()
	if err != nil {
		return err
	}
	for _, p := range plans {
		more, err := p.job.Objects(cfg)
		if err != nil {
			return err
		}
		objects = append(objects, more...)
		if p.job.Deletes() {
			o.warnOfDeletion(storeUse{who: "archive " + string(p.job.Kind), url: p.job.Target()}, unknownVersions("a dry run does not contact the store"), false)
		}
	}
	return o.show(objects)
}

// show prints the objects in the format of kubectl.
func (o *ArchiveInstallOptions) show(objects []*unstructured.Unstructured) error {
	if o.Format != shared.Text {
		list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": "v1", "kind": "List"}}
		for _, object := range objects {
			list.Items = append(list.Items, *object)
		}
		text, err := list.MarshalJSON()
		if err != nil {
			return err
		}
		if o.Format == shared.YAML {
			return shared.WriteYAML(o.Streams.Out, text)
		}
		_, err = o.Streams.Out.Write(output.CleanJSON(text))
		return err
	}
	for _, object := range objects {
		fmt.Fprintf(o.Streams.Out, "%s/%s would be applied in %s (dry run)\n", strings.ToLower(object.GetKind()), object.GetName(), object.GetNamespace())
	}
	return nil
}

// archiveInstalled is the output of archive install -o json.
type archiveInstalled struct {
	shared.TypeMeta
	URL   string `json:"url"`
	Nodes int    `json:"nodes"`
	Ready int    `json:"ready"` // number of archivers that are ready
	archiveOutlook

	program   string
	way       string // flags that connect to the same cluster
	encrypted bool
}

func (a archiveInstalled) Words() string {
	var p shared.Page
	if a.Ready > 0 {
		p.Line("archiving to %s, from %s", a.URL, output.Count(a.Nodes, "control-plane node"))
	} else {
		p.Line("installed, to archive to %s", a.URL)
	}
	a.describe(&p, a.URL, time.Now())
	p.Line("next:")
	if a.encrypted { // keys are not uploaded without a request
		p.Command(a.program + " archive keep-pki " + keepPKIArguments(a.URL, time.Now()) + a.way)
	}
	p.Command(a.program + " archive status" + a.way)
	return p.String()
}
