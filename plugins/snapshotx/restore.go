package snapshotx

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdRestore returns the command "restore".
func NewCmdRestore(streams Streams, opts *Options, conn *Connection) *cobra.Command {
	o := &RestoreOptions{Options: opts, Connection: conn, streams: streams}
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a snapshot into the data directories of a new cluster",
		Long: `The flags of "etcdutl snapshot restore" work the same, except that a playbook
that restores each member on its own host has to add these, on every host:

  --initial-cluster-token=TOKEN                a new one for each restore
  --bump-revision=1000000000 --mark-compacted  for Kubernetes data

Without them, the command changes nothing and lists the commands for all hosts.
Add them before the playbook deletes the old data. Other data gets that bump by
default, and the token gets a suffix, so that only members with the same data
can connect. An archive always gets that suffix, and needs a fixed point in time
such as @rev:N instead of @-10m. This machine records each restored member, and
refuses to repeat its IDs or its revision, unless etcd has never served from
the first directory. A token and a number in --bump-revision switch off suffix
and refusal for a file, and give exactly the IDs and the revision of etcdutl.
For the other differences, see "help compatibility".

A data directory is created only when it is complete and synced to disk. Missing
parent directories are created, too. Existing files are never overwritten. By
default, the new cluster gets a random token, so that members of the old cluster
cannot communicate with it.

Without --initial-cluster, the new cluster has one member. The command refuses
if a new member takes the peer URL of an old one, and an old member that is left
out is still running. Without --initial-cluster, it also refuses if this machine
only has the address of an old member.

Clients must never see a revision lower than one they have already seen. So the
revision is raised above all revisions that --seen-data-dir, --seen-endpoint and
--seen-revision show for the old cluster, and the history is compacted. If these
do not cover every member, the revision comes from the clock, in one of two
forms that --bump-revision selects:

  auto   16 digits. The default for Kubernetes data.
  short  14 digits, the limit of Lua clients such as APISIX. The default for
         other data. If the cluster ever had a 16-digit revision, add
         --seen-revision, or use auto.

--bump-revision=0 keeps the revision and the history.

FILE can also be a copy of member/snap/db (with --skip-hash-check), compressed
with zstd or gzip, or - for standard input. The URL of an archive selects its
newest state, and URL@MOMENT a point in time, such as @14:32, @-10m or @rev:N.`,
		Example: `  # A single-member cluster
  etcdctl-snapshot-x restore snapshot.db --data-dir /var/lib/etcd-new \
    --name m1 --initial-cluster m1=https://10.0.0.1:2380

  # All three members, with a revision above that of an old member
  CLUSTER=m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380
  CLUSTER=$CLUSTER,m3=https://10.0.0.3:2380
  etcdctl-snapshot-x restore snapshot.db --all-members --output-dir new \
    --initial-cluster $CLUSTER --seen-data-dir /var/lib/etcd

  # Only show what it would do
  etcdctl-snapshot-x restore snapshot.db --all-members --output-dir new \
    --initial-cluster $CLUSTER --dry-run`,
		GroupID:     groupBackup,
		Annotations: map[string]string{annotationDials: "", archivecmd.Late: ""},
		Args:        command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = args[0]
			o.Complete(cmd.Flags())
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// Validate reports invalid and conflicting flags.
func (o *RestoreOptions) Validate() error {
	forOneMember := o.given("data-dir") || o.given("wal-dir") || o.given("name")
	switch {
	case o.AllMembers && forOneMember:
		return errors.New("--all-members cannot be combined with --name, --data-dir or --wal-dir: use --output-dir")
	case !o.AllMembers && o.given("output-dir"):
		return errors.New("--output-dir needs --all-members: for one member, use --data-dir")
	case o.given("expect-sha256") && !isSHA256(o.Config.ExpectSHA256):
		return fmt.Errorf("--expect-sha256 must be 64 hexadecimal digits, got %q", o.Config.ExpectSHA256)
	case o.DryRun && o.File == stdin:
		return errors.New("standard input can be read only once: save the snapshot to a file for --dry-run")
	}
	return o.BumpRevision.validate(o.MarkCompacted, o.given("mark-compacted"))
}

func isSHA256(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == sha256.Size
}

// Run restores the snapshot, or prints the plan of a dry run.
func (o *RestoreOptions) Run(ctx context.Context) error {
	request, err := o.request(ctx)
	if err != nil {
		return err
	}
	defer request.Config.Input.Close()
	return o.explainSecondCluster(o.restore(ctx, request))
}

// restore carries out the request, unless it is refused or a dry run.
func (o *RestoreOptions) restore(ctx context.Context, request *identity.Request) error {
	cfg, err := request.Decide(ctx)
	if refusal, refused := errors.AsType[*identity.Refusal](err); refused {
		return o.refuse(cfg, refusal)
	}
	if err != nil {
		return err
	}
	if o.DryRun {
		return o.dryRun(ctx, cfg)
	}

	reporter := o.Reporter(o.streams)
	defer reporter.Finish()
	if cfg.Make == nil { // otherwise the archive reports the progress
		cfg.Progress = reporter
	}
	plan, err := restore.Run(ctx, cfg)
	if err != nil {
		return err
	}

	reporter.Finish()
	request.Remember(plan)
	if err := o.hideDefaults(ctx, plan); err != nil {
		return err
	}

	o.annotate(cfg, plan)
	plan.Notes = append(plan.Notes, o.owners(plan)...)
	others := o.otherHosts(cfg, plan)
	o.printOthers(others)
	return printDone(o.Options, o.streams, "restored "+o.File, planResult(plan, false, others))
}

// dryRun prints the plan, and how to carry it out.
func (o *RestoreOptions) dryRun(ctx context.Context, cfg restore.Config) error {
	plan, err := restore.Prepare(ctx, cfg)
	if err != nil {
		return err
	}

	o.annotate(cfg, plan)
	return planResult(plan, true, nil).Print(o.streams.Out, o.Format)
}

// annotate prints the warnings about a plan, and adds the notes of this command to it.
func (o *RestoreOptions) annotate(cfg restore.Config, plan *restore.Plan) {
	if o.bump().Mode == restore.BumpByData {
		plan.Notes = append(plan.Notes, "the revision is raised, and everything up to it is marked as compacted, "+
			"so that all clients list again (to switch this off: --bump-revision=0 --mark-compacted=false)")
	}
	o.warnOfDigits(cfg, plan)
	o.warnOfOmitted(cfg, plan)
	plan.Notes = append(plan.Notes, o.omittedMembers(cfg, plan)...)
}

// warnOfDigits prints a warning if the new revision may be too long for clients, or too low after an earlier restore.
// If the user has nothing to decide, it adds the text to the notes of a dry run and of JSON instead.
func (o *RestoreOptions) warnOfDigits(cfg restore.Config, plan *restore.Plan) {
	mode := cfg.Bump.Mode
	text := digitsWarning(mode, plan.Snapshot.Kubernetes, plan.Revision.Proof)
	if digitsNeedDecision(mode, plan.Snapshot, plan.Revision.Proof) {
		printWarning(o.streams, text)
		return
	}

	detailed := o.DryRun || o.Format == output.JSON
	if detailed && text != "" {
		plan.Notes = append(plan.Notes, text)
	}
}

// owners returns notes about restored directories that belong to root, although the directory of the old
// member or a parent directory belongs to another user. etcd probably runs as that user.
func (o *RestoreOptions) owners(plan *restore.Plan) (notes []string) {
	if os.Geteuid() != 0 {
		return nil
	}

	for _, m := range plan.Members {
		for _, old := range append(slices.Clone(o.SeenDataDirs), ownedParent(m.DataDir)) {
			old, _, _ = strings.Cut(old, ",")
			user, err := ownerOf(old)
			if err != nil {
				continue
			}
			now, err := ownerOf(m.DataDir)
			if err != nil {
				continue
			}
			if user == now || user == "0:0" {
				continue
			}

			notes = append(notes, fmt.Sprintf("%s belongs to root, but %s belongs to %s. If etcd runs as that user:\nchown -R %s %s",
				m.DataDir, old, user, user, output.Quote(m.DataDir)))
			break
		}
	}
	return notes
}

// ownedParent returns the nearest directory above path that does not belong to root, or else the root directory. The
// direct parent is not enough, because the restore may have created it.
func ownedParent(path string) string {
	parent := filepath.Dir(path)
	if user, _ := ownerOf(parent); user == "0:0" && parent != path {
		return ownedParent(parent)
	}
	return parent
}

// direct reports whether a state from an archive can be written directly into the data directories.
// Otherwise it is written to a file first, which can be read several times and has a SHA-256.
func (o *RestoreOptions) direct(cfg restore.Config) bool {
	readsFirst := o.DryRun || o.Config.Compact || o.Config.ExpectSHA256 != ""
	if readsFirst {
		return false
	}
	// The members must be known without reading the snapshot.
	if o.AllMembers {
		return o.InitialCluster != ""
	}
	return len(cfg.Cluster.Members) == 1
}

// config returns the configuration for pkg/restore.
func (o *RestoreOptions) config(ctx context.Context) (restore.Config, error) {
	cluster, err := o.cluster()
	if err != nil {
		return restore.Config{}, err
	}

	cfg := o.Config
	cfg.Path = o.File
	cfg.Cluster = cluster
	cfg.Bump = o.bump()
	cfg.MarkCompacted = o.MarkCompacted || chooses(cfg.Bump.Mode)
	if o.File == stdin {
		cfg.Path = "standard input"
		cfg.Stream = o.streams.In
	}

	if o.AllMembers {
		cfg.Parent = o.OutputDir
		for _, m := range byName(cluster.Members) {
			cfg.Targets = append(cfg.Targets, restore.Target{Member: m.Name, DataDir: filepath.Join(o.OutputDir, m.Name+".etcd")})
		}
	} else {
		if err := o.checkAdvertised(cluster); err != nil {
			return restore.Config{}, err
		}
		cfg.Targets = []restore.Target{{Member: o.Name, DataDir: o.dataDir(), WALDir: o.walDir()}}
	}

	cfg.Seen, err = o.evidence(ctx)
	return cfg, err
}

// byName returns the members sorted by name.
func byName(members []membership.Member) []membership.Member {
	return slices.SortedFunc(slices.Values(members), func(a, b membership.Member) int { return strings.Compare(a.Name, b.Name) })
}

// cluster returns the new members, with a random token.
func (o *RestoreOptions) cluster() (*membership.Cluster, error) {
	c, err := identity.New(o.initialCluster(), o.Learners)
	return c, output.WithHint(err, "write --initial-cluster NAME=https://10.0.0.1:2380,… and --learner NAME")
}

// checkAdvertised checks that --name and --initial-advertise-peer-urls match the membership.
func (o *RestoreOptions) checkAdvertised(c *membership.Cluster) error {
	if _, ok := c.Member(o.Name); !ok {
		return exitcode.Usage(output.WithHint(fmt.Errorf("--name %s is not in --initial-cluster %s", o.Name, c.InitialCluster()),
			"use a name from --initial-cluster"))
	}
	if !o.given("initial-advertise-peer-urls") {
		return nil
	}
	return output.WithHint(c.CheckAdvertised(o.Name, o.AdvertisePeerURLs),
		"leave it out, or use the URLs of %s in --initial-cluster", o.Name)
}

const (
	defaultName    = "default"
	defaultPeerURL = "http://localhost:2380"
)

// RestoreOptions are the flags of "restore": first those of etcdutl, then additional ones.
type RestoreOptions struct {
	*Options
	*Connection
	File string

	Name              string
	DataDir           string
	WALDir            string
	InitialCluster    string
	Token             string
	AdvertisePeerURLs []string
	BumpRevision      BumpValue
	MarkCompacted     bool

	AllMembers    bool
	OutputDir     string
	Learners      []string
	SeenRevisions []string
	SeenDataDirs  []string
	SeenEndpoints []string
	DryRun        bool

	Config restore.Config // has the flags that need no conversion

	flags   *pflag.FlagSet
	streams Streams
}

// AddFlags adds the flags to fs.
func (o *RestoreOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Name, "name", defaultName, "`NAME` of the member")
	fs.StringVar(&o.DataDir, "data-dir", "", "data `DIR` to create (default: NAME.etcd)")
	fs.StringVar(&o.WALDir, "wal-dir", "", "`DIR` for the WAL (default: member/wal in the data directory)")
	fs.StringVar(&o.InitialCluster, "initial-cluster", "", "all members as `NAME=URL,…` (default: only this one)")
	fs.StringVar(&o.Token, "initial-cluster-token", "", "`TOKEN` for the new cluster (default: random)")
	fs.StringSliceVar(&o.AdvertisePeerURLs, "initial-advertise-peer-urls", nil, "peer `URLs` of the member (default: as in --initial-cluster)")
	fs.BoolVar(&o.Config.SkipHashCheck, "skip-hash-check", false, "accept a file without SHA-256, or with a wrong one, after checking every page")
	fs.BoolVar(&o.Config.AllowCorrupt, soundness.AllowFlag, false, command.AllowCorruptUsage)
	o.BumpRevision.addFlags(fs, &o.MarkCompacted)
	fs.Uint64("initial-memory-map-size", 0, "`N` is ignored; accepted for compatibility with etcdutl")

	fs.BoolVar(&o.AllMembers, "all-members", false, "restore every member of --initial-cluster")
	fs.StringVar(&o.OutputDir, "output-dir", ".", "with --all-members: `DIR` in which to create NAME.etcd for each member")
	fs.StringSliceVar(&o.Learners, "learner", nil, "restore the member `NAME` as a learner (repeatable)")
	fs.StringArrayVar(&o.SeenRevisions, "seen-revision", nil, "revision `N` that the old cluster is known to have reached (repeatable)")
	fs.StringArrayVar(&o.SeenDataDirs, "seen-data-dir", nil, "data `DIR` of a stopped old member, or DIR,WAL-DIR (repeatable)")
	fs.StringArrayVar(&o.SeenEndpoints, "seen-endpoint", nil, "client `URL` of a live old member (repeatable)")
	fs.StringVar(&o.Config.ExpectSHA256, "expect-sha256", "", "refuse the snapshot unless its SHA-256 is `HEX`, as printed by save or verify (not by sha256sum)")
	fs.StringVar(&o.Config.TargetVersion, "target-version", "", "create the data directory for etcd `V`, one of "+strings.Join(restore.Versions(), ", ")+" (default: the version of the snapshot)")
	fs.BoolVar(&o.Config.Compact, "compact", false, "omit old revisions: the database is smaller, and etcd has nothing to compact at its first start")
	fs.BoolVar(&o.Config.KeepAlarms, "keep-alarms", false, "keep active alarms")
	fs.BoolVar(&o.Config.ResetAuth, "reset-auth", false, "remove all users and roles and disable authentication")
	fs.BoolVar(&o.DryRun, "dry-run", false, "only show what would be done")
}

// Complete keeps the flag set, which knows which flags were given.
func (o *RestoreOptions) Complete(fs *pflag.FlagSet) { o.flags = fs }

var errNotIgnored = errors.New("git may not ignore it")

// hideDefaults keeps the restored directories out of git, unless the user has named their place. A refusal would stop the
// commands of etcd's recovery guide.
func (o *RestoreOptions) hideDefaults(ctx context.Context, plan *restore.Plan) error {
	if o.DataDir != "" || o.given("output-dir") {
		return nil
	}
	for _, m := range plan.Members {
		if err := secretpath.Hide(ctx, string(datadir.MemberDirOf(m.DataDir))); err != nil {
			return output.WithHint(fmt.Errorf("%s is restored, but %w: %w", m.DataDir, errNotIgnored, err), "move it out of the git work tree")
		}
	}
	return nil
}

func (o *RestoreOptions) given(flag string) bool { return o.flags != nil && o.flags.Changed(flag) }

// dataDir returns the data directory of the member, with the same default as etcdutl.
func (o *RestoreOptions) dataDir() string {
	if o.DataDir == "" {
		return o.Name + ".etcd"
	}
	return o.DataDir
}

// walDir returns the directory of the write-ahead log, or "" for the default directory.
func (o *RestoreOptions) walDir() string {
	if o.WALDir == "" || filepath.Clean(o.WALDir) == filepath.Join(o.dataDir(), "member", "wal") {
		return ""
	}
	return o.WALDir
}

func (o *RestoreOptions) initialCluster() string {
	switch {
	case o.InitialCluster != "": // blanks after commas are a mistake
		return strings.ReplaceAll(strings.TrimSpace(o.InitialCluster), ", ", ",")
	case len(o.AdvertisePeerURLs) > 0:
		var pairs []string
		for _, u := range o.AdvertisePeerURLs {
			pairs = append(pairs, o.Name+"="+u)
		}
		return strings.Join(pairs, ",")
	}
	return o.Name + "=" + defaultPeerURL
}

// bump returns the bump that the flags ask for.
func (o *RestoreOptions) bump() restore.Bump {
	if o.BumpRevision != (BumpValue{}) || o.given("bump-revision") || o.given("mark-compacted") {
		return o.BumpRevision.bump()
	}
	return restore.Bump{Mode: restore.BumpByData}
}

// evidence returns the highest revisions that the --seen flags show. A source that cannot be read is an
// error, because the user relies on the new revision being above it.
func (o *RestoreOptions) evidence(ctx context.Context) ([]revision.Evidence, error) {
	sources, err := readNumbers(o.SeenRevisions)
	if err != nil {
		return nil, err
	}

	sources = append(sources, o.later(o.File)...)
	for _, value := range o.SeenDataDirs {
		s, err := readDataDir(ctx, value)
		if err != nil {
			return nil, err
		}
		if s.V2Keys != "" {
			fmt.Fprintf(o.streams.ErrOut, "warning: %s\n", output.Clean(s.V2Keys))
		}
		sources = append(sources, s)
	}

	live, err := o.seenLive(ctx)
	return evidenceOf(append(sources, live...)), err
}

// seenLive asks the members at --seen-endpoint for their revisions.
func (o *RestoreOptions) seenLive(ctx context.Context) ([]evidence.Source, error) {
	if len(o.SeenEndpoints) == 0 {
		return nil, nil
	}

	streams := o.streams
	if o.File == stdin { // it has the snapshot, not a password
		streams.In = nil
	}
	members, err := askMembers(ctx, *o.Connection, streams, o.SeenEndpoints)
	if err != nil {
		return nil, err
	}

	var sources []evidence.Source
	for _, m := range members {
		if m.Err != nil {
			return nil, output.WithHint(fmt.Errorf("--seen-endpoint: %w", m.Err),
				"leave it out, stop that member and give its data directory with --seen-data-dir, or %s", hint.AdviceOf(m.Err))
		}
		sources = append(sources, memberSource(m))
	}
	return sources, nil
}

// evidenceOf converts sources to the type that the computation of the bump needs.
func evidenceOf(sources []evidence.Source) []revision.Evidence {
	var seen []revision.Evidence
	for _, s := range sources {
		seen = append(seen, s.Evidence())
	}
	return seen
}
