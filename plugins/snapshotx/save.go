package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/savefile"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdSave returns the command "save".
func NewCmdSave(streams Streams, opts *Options, conn *Connection) *cobra.Command {
	o := &SaveOptions{Options: opts, Connection: conn, streams: streams}
	cmd := &cobra.Command{
		Use:   "save FILE",
		Short: "Save a snapshot of a live member to a file",
		Long: `With several endpoints, the snapshot comes from the member with the highest
revision, but never from a learner. The output shows which member, and why.

The command warns if the snapshot may lack acknowledged writes, for example
because the member has no leader. It also warns about keys of etcd's v2 API,
which no snapshot can contain.

FILE is created only when the snapshot is complete, matches the member's SHA-256
and is synced to disk. If anything fails before that, nothing is left behind. If
the name ends in .zst or .gz, the snapshot is compressed. If FILE is -, the
snapshot is written to standard output: wait for the exit code before you use
it, because 5 means that its SHA-256 is wrong.

Unlike etcdctl, the command only replaces a FILE that is empty. A job that saves
to the same name each time needs --force, or ETCDCTL_FORCE=true. Even then, an
intact snapshot is not replaced by one that has lost most of its keys, or by one
of the same cluster with a lower revision. The new one is then saved as
FILE.rejected, before .zst or .gz, and the exit code is 4.

If the member has the alarm CORRUPT, the snapshot comes from another member of
the cluster, even one that is not in --endpoints. If there is none, it is saved
as FILE.rejected, and never written to standard output.

The file in --from is never changed. It can be a copy of member/snap/db (with
--skip-hash-check), compressed with zstd or gzip, or - for standard input.

If another program will restore FILE, such as k3s, RKE2, Talos or etcdutl, add
--bump-revision=auto: the restored cluster then starts above the revisions that
clients know, and they list all objects again. This leaves room for at least a
billion more revisions in the old cluster. For non-Kubernetes data, use
--bump-revision=short, which keeps the revision at 14 digits for Lua clients,
unless the cluster ever had a 16-digit revision.`,
		Example: `  # On a kubeadm control-plane node, which needs no flags for the connection
  sudo etcdctl-snapshot-x save snapshot.db

  # From the member with the highest revision
  etcdctl-snapshot-x save snapshot.db \
    --endpoints https://10.0.0.1:2379,https://10.0.0.2:2379 \
    --cacert ca.crt --cert client.crt --key client.key

  # To another host, compressed
  etcdctl-snapshot-x save - | zstd | ssh backup 'cat >snapshot.db.zst'

  # From an archive: the state at 14:32
  etcdctl-snapshot-x save snapshot.db --from s3://backups/prod@14:32

  # A copy that other programs can restore safely
  etcdctl-snapshot-x save safe.db --from snapshot.db --bump-revision=auto

  # In a script, with a user name and password
  export ETCDCTL_PASSWORD=secret
  etcdctl-snapshot-x save snapshot.db --user root -w json`,
		GroupID:     groupBackup,
		Annotations: map[string]string{annotationDials: ""},
		Args:        command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := setFromVariable(cmd, cmd.Flags(), "force"); err != nil {
				return err
			}
			o.File = args[0]
			if o.File == stdoutDevice {
				o.File = stdout
			}
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// SaveOptions are the flags of save.
type SaveOptions struct {
	*Options
	*Connection
	File         string
	Force        bool
	StallTimeout time.Duration
	From         snapshot.Input // --from, --skip-hash-check and --allow-corrupt

	BumpRevision  BumpValue
	MarkCompacted bool

	flags   *pflag.FlagSet
	streams Streams
}

// AddFlags adds the flags to fs.
func (o *SaveOptions) AddFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&o.Force, "force", false, "replace FILE if it exists, after the new snapshot is verified; or set ETCDCTL_FORCE=true")
	fs.StringVar(&o.From.Path, "from", "", "take the snapshot from a `FILE` or from an archive, URL[@MOMENT], instead of a member")
	o.BumpRevision.addFlags(fs, &o.MarkCompacted)
	fs.BoolVar(&o.From.SkipHashCheck, "skip-hash-check", false, "with --from: accept a file without SHA-256, or with a wrong one, after checking every page")
	fs.BoolVar(&o.From.AllowCorrupt, soundness.AllowFlag, false, "with --from: accept data with the alarm CORRUPT, and remove that alarm from the copy")
	fs.DurationVar(&o.StallTimeout, "stall-timeout", etcdclient.DefaultStallTimeout, "fail if the member sends nothing for this long")
	o.flags = fs
}

// Validate reports invalid and conflicting flags.
func (o *SaveOptions) Validate() error {
	if o.StallTimeout <= 0 {
		return fmt.Errorf("--stall-timeout must be positive, not %s", o.StallTimeout)
	}
	if o.From.SkipHashCheck && o.From.Path == "" {
		return errors.New("--skip-hash-check is for a snapshot file: give it with --from")
	}
	if o.From.AllowCorrupt && o.From.Path == "" {
		return errors.New("--allow-corrupt is for a snapshot file or an archive: give it with --from")
	}
	return o.BumpRevision.validate(o.MarkCompacted, o.flags != nil && o.flags.Changed("mark-compacted"))
}

// Run saves the snapshot.
func (o *SaveOptions) Run(ctx context.Context) error {
	if o.File == stdout {
		if output.IsTerminal(o.streams.Out) {
			return exitcode.Usage(output.WithHint(errors.New("a snapshot cannot be shown on a terminal"), "give a file name instead, or pipe the output to another program"))
		}
	} else if err := savefile.CheckDisk(ctx, "", o.File); err != nil {
		return err
	} else if err := durable.CheckTarget(o.File, true); err != nil { // whether the file exists is checked later
		return err
	}

	if o.From.Path != "" {
		return o.saveFrom(ctx)
	}

	ctx, cancel := o.Limited(ctx)
	defer cancel()
	cfg, err := o.Config(ctx, o.streams)
	if err != nil {
		return err
	}

	client, err := etcdclient.DialSource(ctx, cfg)
	if err != nil {
		return err
	}
	defer client.Close()

	client.PreferSound(ctx)
	if o.File == stdout && client.State.Corrupt() {
		return output.WithHint(client.State.Check(soundness.Restore), "to get its data anyway, as FILE.rejected, give a file name instead of %s", stdout)
	}

	member, why := client.Member, client.Why
	assured := client.Assure(ctx, member)
	assured.Warnings = append(noAnswer(client.Asked), assured.Warnings...)
	for _, w := range assured.Warnings {
		fmt.Fprintf(o.streams.ErrOut, "warning: %s\n", output.Clean(w))
	}

	reporter := o.Reporter(o.streams)
	defer reporter.Finish()
	options := etcdclient.StreamOptions{StallTimeout: o.StallTimeout, Progress: reporter}
	start := time.Now()

	if o.raises() || o.File == stdout && client.State.ClearsAny() {
		saved, err := o.create(ctx, source{name: member.Endpoint, member: client.State.Member, size: member.DBSize, write: func(w *scratch.File) error {
			_, err := client.Snapshot(ctx, member.Endpoint, w, options)
			return err
		}}, reporter)
		if err != nil {
			return err
		}
		if o.File == stdout {
			return nil // standard output has the snapshot, so no result is printed
		}
		return printDone(o.Options, o.streams, "saved "+o.File, saveReport{saved, time.Since(start), member, why, assured}.result())
	}

	if o.File == stdout {
		_, err := client.Snapshot(ctx, member.Endpoint, pipe{o.streams.Out}, options)
		return err
	}

	written, err := client.Save(ctx, member.Endpoint, o.File, etcdclient.SaveOptions{StreamOptions: options, Force: o.Force})
	if err != nil {
		return err
	}

	reporter.Finish() // so that the result is printed below it
	for _, w := range written.Status.Auth.Warnings() {
		fmt.Fprintf(o.streams.ErrOut, "warning: %s\n", w)
		assured.Warnings = append(assured.Warnings, w)
	}

	saved := newSavedFile(o.File, written.SHA256, written.Status)
	return printDone(o.Options, o.streams, "saved "+o.File, saveReport{saved, time.Since(start), member, why, assured}.result())
}

// These file names mean standard output.
const (
	stdout       = "-"
	stdoutDevice = "/dev/stdout"
)

// target returns the file for a snapshot of the member with this ID; 0: not known.
func (o *SaveOptions) target(member uint64) savefile.Target {
	return savefile.Target{Path: o.File, Force: o.Force, Input: o.From.Path, Member: member, NoDigest: true}
}

// pipe is a destination for a snapshot that is not a file, and does not need the expected size.
type pipe struct{ io.Writer }

func (pipe) Begin(int64) error { return nil }

// noAnswer returns a warning for each member that did not answer, because it may have a higher revision.
func noAnswer(members []etcdclient.MemberStatus) (warnings []string) {
	for _, m := range members {
		if m.Err != nil {
			warnings = append(warnings, "no answer: "+m.Err.Error())
		}
	}
	return warnings
}

// savedFile describes a saved snapshot. Fields that status also prints have the same names.
type savedFile struct {
	Path       string `json:"path"`
	Hash       uint32 `json:"hash"`
	Revision   int64  `json:"-"`                    // each output has its own field
	RaisedFrom int64  `json:"raisedFrom,omitempty"` // revision of the last change, if the revision was raised after it; otherwise absent
	TotalKey   int    `json:"totalKey"`
	TotalSize  int64  `json:"totalSize"`
	Version    string `json:"version"`
	SHA256     string `json:"sha256"`
}

func newSavedFile(path, sum string, st *snapshot.Status) savedFile {
	return savedFile{path, st.Hash, st.Revision, st.RaisedFrom, st.TotalKey, st.TotalSize, st.Version, sum}
}

// result returns the description in all output formats except JSON. The first line is the same as in etcdctl.
func (f savedFile) result(from string, more ...output.Field) output.Result {
	raised := ""
	if f.RaisedFrom > 0 {
		raised = fmt.Sprintf(" (raised from %d)", f.RaisedFrom)
	}
	size := output.Size(f.TotalSize)
	if (savefile.Target{Path: f.Path}).Compressed() {
		size += " before compression"
	}

	return output.Result{
		Simple: fmt.Sprintf("Snapshot saved at %s\nrevision %d%s, %s, %s, hash %x\nsha256 %s\nfrom %s",
			f.Path, f.Revision, raised, output.Count(f.TotalKey, "key"), size, f.Hash, f.SHA256, from),
		Fields: append([]output.Field{
			{Name: "Path", Column: "path", Value: f.Path},
			{Name: "Hash", Column: "hash", Value: f.Hash, Text: fmt.Sprintf("%x", f.Hash)},
			{Name: "Revision", Column: "revision", Value: f.Revision},
			{Name: "Keys", Column: "keys", Value: f.TotalKey},
			{Name: "Size", Column: "size", Value: f.TotalSize, Text: size},
			{Name: "Version", Column: "version", Value: f.Version},
			{Name: "SHA256", Column: "sha256", Value: f.SHA256},
		}, more...),
	}
}

// saveReport contains all that is known about a snapshot of a member.
type saveReport struct {
	saved  savedFile
	took   time.Duration
	member etcdclient.MemberStatus
	chosen string // why this member

	assured etcdclient.Assurance
}

// saveJSON is the output of save -w json.
type saveJSON struct {
	savedFile
	Revision int64 `json:"revision"`
	Member   struct {
		Endpoint      string `json:"endpoint"`
		ID            uint64 `json:"id"`
		ClusterID     uint64 `json:"clusterID"`
		ServerVersion string `json:"serverVersion"`
		ChosenBecause string `json:"chosenBecause"`
	} `json:"member"`
	Complete bool     `json:"complete"` // it contains every write that was acknowledged before save started
	Warnings []string `json:"warnings"` // what may be missing from the snapshot, and problems of the cluster
	Seconds  float64  `json:"seconds"`
}

func (r saveReport) json() saveJSON {
	j := saveJSON{
		savedFile: r.saved,
		Revision:  r.saved.Revision,
		Complete:  r.assured.Complete,
		Warnings:  notation.ListField(r.assured.Warnings),
		Seconds:   r.took.Seconds(),
	}
	j.Member.Endpoint = r.member.Endpoint
	j.Member.ID = r.member.MemberID
	j.Member.ClusterID = r.member.ClusterID
	j.Member.ServerVersion = r.member.Version
	j.Member.ChosenBecause = r.chosen
	return j
}

// result returns the report in all output formats.
func (r saveReport) result() output.Result {
	result := r.saved.result(fmt.Sprintf("%s (%s)", r.member.Endpoint, r.chosen),
		output.Field{Name: "Endpoint", Column: "endpoint", Value: r.member.Endpoint},
		output.Field{Name: "Member", Column: "member", Value: r.member.MemberID, Text: fmt.Sprintf("%x", r.member.MemberID)})
	result.JSON = r.json()
	return result
}
