package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdRevision returns the command "revision".
func NewCmdRevision(streams Streams, opts *Options, conn *Connection) *cobra.Command {
	o := &RevisionOptions{Options: opts, Connection: conn, streams: streams}
	cmd := &cobra.Command{
		Use:   "revision [FILE|DIR|URL]…",
		Short: "Show the highest revision of a cluster, and the bump for a restore",
		Long: `For each source, the output shows the revision that it proves, and the highest
revision that its member can have reached. Nothing is modified.

FILE is a snapshot or a copy of member/snap/db, compressed or not. DIR is the
data directory of a stopped member, or DIR,WAL-DIR: each request in the WAL that
is not in the database yet can have added one revision. URL, or host:port, is a
live member. Without arguments, the sources are the members in --endpoints, if
that flag is given.

If a source has no upper limit, the table shows "open" and the reason: a copy
was taken before its member stopped, a torn WAL may have had more entries, or a
member is still running.

The bump is how far a restore must raise the revision. --for computes it like
"restore --bump-revision=auto" for Kubernetes data, and like "short" for other
data. If a source cannot be read, the command shows the other sources, computes
no bump, and fails.`,
		Example: `  # The highest revision of a stopped member, and of a snapshot
  etcdctl-snapshot-x revision /var/lib/etcd snapshot.db

  # The bump for a restore, from a live member and the disk of a failed one
  etcdctl-snapshot-x revision https://10.0.0.1:2379 /mnt/m2/etcd \
    --for snapshot.db --cacert ca.crt --cert client.crt --key client.key

  # Only the number
  etcdctl-snapshot-x revision /var/lib/etcd --for snapshot.db -w json |
    jq .restore.bump`,
		GroupID:           groupInspect,
		Annotations:       map[string]string{annotationDials: "", archivecmd.Schemes: "http https unix unixs"},
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: completePaths,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Sources = args
			if err := o.Complete(cmd.Flags()); err != nil {
				return command.UsageError(cmd, err)
			}
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// completePaths lets the shell complete files and directories.
func completePaths(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveDefault
}

// RevisionOptions are the flags of revision.
type RevisionOptions struct {
	*Options
	*Connection
	Sources       []string
	For           string
	SeenRevisions []string

	streams Streams
}

// AddFlags adds the flags to fs.
func (o *RevisionOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.For, "for", "", "compute the bump for a restore of this `SNAPSHOT`")
	fs.StringArrayVar(&o.SeenRevisions, "seen-revision", nil, "revision `N` that the cluster is known to have reached (repeatable)")
}

// Complete uses the members of --endpoints as sources if there are no arguments.
func (o *RevisionOptions) Complete(fs *pflag.FlagSet) error {
	if fs.Changed("for") && o.For == "" { // for example from an unset variable in a script
		return errors.New("--for needs a file")
	}
	if !fs.Changed("endpoints") && !fs.Changed("discovery-srv") {
		return nil
	}
	if len(o.Sources) > 0 { // ETCDCTL_ENDPOINTS may be set on every host of a cluster
		fmt.Fprintln(o.streams.ErrOut, "note: sources are given, so --endpoints (ETCDCTL_ENDPOINTS) is ignored")
		return nil
	}
	endpoints, err := o.endpoints()
	o.Sources = endpoints
	return err
}

// Validate reports invalid and conflicting flags.
func (o *RevisionOptions) Validate() error {
	if len(o.Sources) == 0 && o.For == "" {
		return errors.New("a source is missing: a snapshot, a data directory or the URL of a member")
	}
	return nil
}

// Run reads the sources and prints their revisions. If a source cannot be read, Run prints the other ones
// before it returns the error, because they may be all that the user has.
func (o *RevisionOptions) Run(ctx context.Context) error {
	ctx, cancel := o.Limited(ctx)
	defer cancel()

	found, err := o.gather(ctx)
	if err != nil {
		return err
	}
	if len(found.sources) == 0 {
		return found.err()
	}

	err = found.err()
	if err == nil && o.For != "" {
		err = found.decide(time.Now())
	}

	if failed := (revisionReport{found}).print(o.streams.Out, o.Format); failed != nil {
		return failed
	}
	return err
}

// survey contains the sources, those that could not be read, and the resulting bump.
type survey struct {
	sources []evidence.Source // starts with the snapshot of --for, if that could be read
	failed  []unread          // in the order in which they were given
	restore string            // path of --for
	base    *base             // the snapshot at restore, nil if it could not be read
	proof   *revision.Proof   // the bump for base, nil unless all sources could be read
}

// base is the snapshot that is to be restored.
type base struct {
	evidence.Source
	sum        string // SHA-256 of its database, in hex
	trailer    bool   // the file ends with this SHA-256
	kubernetes bool   // an API server has written some of the keys
}

// unread is a source that could not be read.
type unread struct {
	source string
	err    error
}

// gather reads all sources. It only returns an error if it was interrupted or a flag is invalid.
func (o *RevisionOptions) gather(ctx context.Context) (*survey, error) {
	numbers, err := readNumbers(o.SeenRevisions)
	if err != nil {
		return nil, err
	}

	file, err := o.Archives.File(ctx, o.For)
	if err != nil {
		return nil, err
	}
	found := &survey{restore: file}
	if file != "" {
		b, err := readBase(ctx, file)
		if found.add(file, b.Source, err) {
			found.base = &b
		}
	}
	found.sources = slices.Concat(found.sources, numbers, o.later(file))

	args := distinct(o.Sources)
	live := o.askLive(ctx, slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !isEndpoint(arg) }))
	for _, arg := range args {
		if err := ctx.Err(); errors.Is(err, context.Canceled) {
			return nil, err
		}

		read := live[arg]
		if read == nil {
			read = func() (evidence.Source, error) { return readPath(ctx, arg) }
		}
		s, err := read()
		found.add(arg, s, err)
		found.sources = append(found.sources, o.later(arg)...)
	}

	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return nil, err
	}
	return found, nil
}

// distinct returns the arguments without duplicates, with lists of endpoints split.
func distinct(args []string) []string {
	var list []string
	for _, arg := range args {
		for _, one := range splitEndpoints(arg) {
			if !slices.Contains(list, one) {
				list = append(list, one)
			}
		}
	}
	return list
}

// splitEndpoints splits an argument that is a list of endpoints, as in --endpoints. It returns any other
// argument unchanged.
func splitEndpoints(arg string) []string {
	members, err := etcdclient.ParseEndpoints([]string{arg})
	if err != nil {
		return []string{arg}
	}
	for part := range strings.SplitSeq(arg, ",") {
		if !isEndpoint(strings.TrimSpace(part)) {
			return []string{arg}
		}
	}
	return members
}

// add stores a source or the error from reading it. It reports whether there was no error.
func (s *survey) add(name string, source evidence.Source, err error) bool {
	if err != nil {
		s.failed = append(s.failed, unread{name, err})
		return false
	}
	s.sources = append(s.sources, source)
	return true
}

// isEndpoint reports whether arg is a URL or host:port of a member, and not a path.
func isEndpoint(arg string) bool {
	if strings.Contains(arg, "://") {
		return true
	}
	_, port, err := net.SplitHostPort(arg)
	if err != nil {
		return false
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return false
	}
	_, err = os.Lstat(arg)
	return errors.Is(err, os.ErrNotExist)
}

// readPath reads a data directory or a snapshot.
func readPath(ctx context.Context, arg string) (evidence.Source, error) {
	dir, _ := splitDataDir(arg)
	info, err := os.Stat(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return evidence.Source{}, err
	}
	if err == nil && info.IsDir() {
		return readDataDir(ctx, arg)
	}

	f, err := snapshot.OpenContext(ctx, arg)
	if err != nil {
		return evidence.Source{}, err
	}
	defer f.Close()
	return evidence.Of(f)
}

// readBase reads the snapshot of --for with its SHA-256, because the bump is only valid for that snapshot.
func readBase(ctx context.Context, path string) (base, error) {
	f, err := snapshot.OpenContext(ctx, path)
	if err != nil {
		return base{}, err
	}
	defer f.Close()

	s, err := evidence.Of(f)
	if err != nil {
		return base{}, err
	}
	b := base{Source: s, trailer: f.HasTrailer()}
	if b.kubernetes, err = f.Kubernetes(); err != nil {
		return base{}, err
	}

	if b.trailer {
		b.sum, err = f.ClaimedSHA256()
	} else {
		b.sum, _, err = f.Digest(ctx)
	}
	return b, err
}

// askLive asks the live members simultaneously, and returns a function for each endpoint that returns the
// answer.
func (o *RevisionOptions) askLive(ctx context.Context, endpoints []string) map[string]func() (evidence.Source, error) {
	answers := map[string]func() (evidence.Source, error){}
	if len(endpoints) == 0 {
		return answers
	}

	members, err := askMembers(ctx, *o.Connection, o.streams, endpoints)
	for i, endpoint := range endpoints {
		answers[endpoint] = func() (evidence.Source, error) {
			switch {
			case err != nil:
				return evidence.Source{}, err
			case members[i].Err != nil:
				return evidence.Source{}, members[i].Err
			}
			return memberSource(members[i]), nil
		}
	}
	return answers
}

// seen returns the evidence: all sources except the snapshot that is to be restored.
func (s *survey) seen() []revision.Evidence {
	if s.base != nil {
		return evidenceOf(s.sources[1:])
	}
	return evidenceOf(s.sources)
}

// decide computes the bump in the same way as restore.
func (s *survey) decide(now time.Time) error {
	choose := evidence.Short
	if s.base.kubernetes {
		choose = evidence.Auto
	}
	p, err := choose(s.base.Source, s.seen(), now)
	if err != nil {
		return fmt.Errorf("no bump for %s: %w", s.base.Name, err)
	}
	s.proof = &p
	return nil
}

// err returns an error for the sources that could not be read, or nil if there are none.
func (s *survey) err() error {
	if len(s.failed) == 0 {
		return nil
	}
	return unreadError(s.failed)
}

// unreadError combines several errors. It has the exit code and the hint of the first one.
type unreadError []unread

func (u unreadError) Unwrap() error { return u[0].err }

func (u unreadError) Error() string {
	if len(u) == 1 {
		return u[0].String()
	}
	lines := []string{fmt.Sprintf("%d sources could not be read:", len(u))}
	for _, one := range u {
		lines = append(lines, "  "+one.String())
	}
	return strings.Join(lines, "\n")
}

// String returns the error, with the name of the source.
func (u unread) String() string {
	if strings.Contains(u.err.Error(), u.source) {
		return u.err.Error()
	}
	return u.source + ": " + u.err.Error()
}
