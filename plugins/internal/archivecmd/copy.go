package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Copy contains the arguments and flags of "archive copy".
type Copy struct {
	Policy
	From, To    string
	All, Accept bool
}

// CopyHelp returns the description of the command.
func CopyHelp() string {
	return `FROM and TO are s3://BUCKET/PREFIX, azure://CONTAINER/PREFIX or directories.
Run the command regularly for a second copy, or use it to move an archive. If it
is interrupted, the copy is still valid: run it again.

Each object is checked before it is stored. Damaged objects are skipped and
listed. Objects that are deleted in FROM stay in TO. Give the writing key:
without a key, copy detects accidental damage, but not forged objects. The
command keeps failing until damage is fixed, or accepted with --accept-damage.

With --keep, copy then deletes from TO what archive prune would delete. Without
--keep, it deletes nothing. With --keep and --all, it also brings back what was
pruned in TO, as far as this policy keeps it. If the policy keeps less than TO
has kept so far, copy still copies, but deletes nothing and exits with 6, unless
--give-up names the tiers that lose data. A copy without a policy keeps
everything, so that also applies to a first policy that deletes data.

For settings of TO alone, put TO_ before the name of an environment variable,
such as TO_AWS_ENDPOINT_URL and TO_AWS_ACCESS_KEY_ID. TO then gets none of the
credentials of FROM. --sse and --limit-upload apply to TO. If only server-side
encryption protects FROM, and TO would have a weaker one, copy exits with 6:
choose the encryption of TO with --sse or TO_ETCDCTL_SSE_C_KEY, or --sse none.`
}

// CopyExample returns the examples for a program.
func CopyExample(program string) string {
	return fmt.Sprintf(`  export ETCDCTL_ARCHIVE_KEY=archive-write.key
  %[1]s archive copy s3://backups/prod /mnt/disk/prod

  # To another provider, which keeps a snapshot of each month
  export TO_AWS_PROFILE=offsite
  %[1]s archive copy s3://backups/prod s3://offsite/prod \
    --keep 7d --keep-monthly forever`, program)
}

// AddFlags adds the flags to fs.
func (c *Copy) AddFlags(fs *pflag.FlagSet) {
	c.Policy.AddFlags(fs)
	fs.BoolVar(&c.All, "all", false, "compare all days, and read all objects of TO")
	fs.BoolVar(&c.Accept, "accept-damage", false, "accept what is damaged or missing now, so that later copies succeed")
}

// SetArgs checks and stores the arguments of the command.
func (c *Copy) SetArgs(args []string) error {
	if len(args) != 2 {
		return fmt.Errorf("the URLs of an archive and of its copy expected, got %s", output.Count(len(args), "argument"))
	}
	for _, arg := range args {
		if url, _, ok := Named(arg); ok && url != arg {
			return fmt.Errorf("%s is a point in time of an archive: give %s", arg, url)
		}
	}
	c.From = args[0]
	c.To = args[1]
	return nil
}

// Validate reports invalid and conflicting flags.
func (c *Copy) Validate() error {
	if c.IsZero() {
		return nil
	}
	return c.Policy.Validate()
}

// Copied is the result of Copy.
type Copied struct {
	Snapshots int   `json:"snapshots"` // number of snapshots that were stored
	Segments  int   `json:"segments"`  // number of objects with changes that were stored
	Objects   int   `json:"objects"`   // number of all objects that were stored
	Size      int64 `json:"size"`      // of these objects, in bytes

	Revision int64     `json:"revision"`       // the last revision in the copy; 0 if it has no snapshot
	Until    time.Time `json:"until,omitzero"` // the copy has the changes that were made until then

	Authenticated bool     `json:"authenticated"`    // false: the key was missing, so only digests and names were checked
	Damaged       []string `json:"damaged"`          // the objects that were left out or are damaged in the copy, each with the reason
	Pruned        *Pruned  `json:"pruned,omitempty"` // what was deleted from the copy; missing without --keep

	Accepted   []string `json:"accepted,omitempty"` // the defects that this run has accepted
	All        bool     `json:"all"`                // false: the objects that the copy had before were not read
	Uncompared int      `json:"uncompared"`         // number of snapshots of the source whose objects were not compared
	Missed     int      `json:"missed,omitempty"`   // number of snapshots that the source had pruned before they were copied, although the policy keeps them

	stale    string // result of StaleWarning
	refusal  error  // why the policy was not applied; nil: it was, or there is none
	unmarked bool   // the credentials do not allow recording that the copy keeps everything
}

// Run copies the archive, and prunes the copy if there is a policy. Damage and a refused policy are not errors: see [Copy.Failure].
func (c *Copy) Run(ctx context.Context, access *Access) (Copied, error) {
	source, destination := access.forCopy(c.From, c.To)
	if err := checkApart(source, destination, c.From, c.To); err != nil {
		return Copied{}, err
	}

	to, err := destination.Place(ctx, c.To)
	if errors.Is(err, archive.ErrKey) {
		return Copied{}, err
	} else if err != nil {
		return Copied{}, aboutDestination(c.To, err)
	}

	if err := to.CheckKeyApart(ctx); err != nil {
		return Copied{}, err
	}

	from, err := source.Open(ctx, c.From)
	if err != nil {
		return Copied{}, err
	}
	to.Key = from.Key

	r := &copyRun{Copy: c, access: access, from: from, guard: c.guardOfRun(access, to, from)}
	r.guard.Copy = true
	r.guard.Source = from
	if r.refusal = r.guard.Check(ctx); r.refusal != nil && !retention.IsRefusal(r.refusal) {
		return Copied{}, aboutDestination(c.To, r.refusal)
	}

	if err := from.CheckProtection(ctx, to.Bucket, destination.encryption() == NoEncryption); err != nil {
		return Copied{}, c.explainProtection(err, access.Writing)
	}

	copied, err := r.copy(ctx)
	if err != nil {
		return Copied{}, ExplainKey(ctx, source, from, c.From, c.explain(err))
	}
	err = r.prune(ctx, destination, &copied)
	reportRecord(ctx, access, r.guard)
	return copied, err
}

// explainProtection adds the next commands to the error of CheckProtection.
func (c *Copy) explainProtection(err error, w Writing) error {
	if errors.Is(err, bucket.ErrLessProtected) {
		w.SSE = NoEncryption
		return output.WithHint(fmt.Errorf("nothing was copied: %w", err), "%s\nto copy without that protection, set %s=none for a scheduled job, or run: %s",
			EncryptionAdvice(c.To, "add --sse aws:kms or --sse AES256"), toPrefix+SSEVariable, c.retype(w)(c.Policy))
	}
	return c.explain(err)
}

// retype returns the function that writes this command with another policy.
func (c *Copy) retype(w Writing) Retype {
	return func(other Policy) hint.Command {
		return other.AddTo(hint.Archive("copy", c.From, c.To), "").When(c.All, "all").When(c.Accept, "accept-damage").
			Flag("sse", w.SSE).Flag("sse-kms-key-id", w.SSEKeyID).Flag("limit-upload", w.LimitUpload)
	}
}

// isFull reports whether an error means that a disk has no space for an object.
func isFull(err error) bool { return durable.DiskFull(err) || errors.Is(err, durable.ErrNoSpace) }

// explain adds to an error of the destination that it is about the copy.
func (c *Copy) explain(err error) error {
	if failed := new(archive.DestinationError); errors.As(err, failed) {
		return aboutDestination(c.To, failed.Err)
	}
	return err
}

func resultOf(done archive.Copied) Copied {
	copied := Copied{
		Snapshots: done.Snapshots, Segments: done.Segments, Objects: done.Snapshots + done.Segments + done.Others, Size: done.Size,
		Revision: done.Revision, Until: done.Until, Authenticated: done.Sealed, Damaged: []string{},
		Uncompared: len(done.Uncompared), Missed: done.Missed,
	}
	for _, err := range done.Accepted {
		copied.Accepted = append(copied.Accepted, err.Error())
	}
	for _, err := range done.Damaged {
		copied.Damaged = append(copied.Damaged, err.Error())
	}
	return copied
}

// errMissed is returned if the source has pruned data before it was copied.
var errMissed = errors.New("the copy has a gap")

// Failure returns an error if objects were left out or came too late, or if the policy was refused. Call it after the result is printed.
func (c *Copy) Failure(copied Copied) error {
	if len(copied.Damaged) == 0 && copied.Missed > 0 {
		return output.WithHint(fmt.Errorf("%w: %s has pruned %s or their changes before they were copied, although the copy should keep them",
			errMissed, c.From, output.Count(copied.Missed, "snapshot")), "copy more often, or keep more in the source. The next run does not report this gap again")
	}
	if len(copied.Damaged) == 0 {
		return copied.refusal
	}
	// ErrForged only sets the exit code.
	return output.WithHint(fmt.Errorf("%.0wthe copy is incomplete, because of %s with damaged or missing objects", archive.ErrForged, output.Count(len(copied.Damaged), "place")),
		"bring them back in the source, delete those that are damaged in the copy, and copy again. If they are lost, repeat this command with --accept-damage. To check the source: %s", hint.Archive("status", c.From))
}

// shownDamage is how many damaged objects the text names.
const shownDamage = 20

// Words returns the result as text for the user.
func (c Copied) Words() string {
	var text strings.Builder
	list := func(label string, all []string) {
		for _, why := range all[:min(len(all), shownDamage)] {
			fmt.Fprintf(&text, "%s: %s\n", label, output.Clean(why))
		}
		if more := len(all) - shownDamage; more > 0 {
			fmt.Fprintf(&text, "%s: %d more, which the JSON output lists\n", label, more)
		}
	}

	list("Not copied", c.Damaged)
	list("Accepted", c.Accepted)
	if c.Missed > 0 {
		fmt.Fprintf(&text, "Not copied: %s or their changes, which the source had already pruned\n", output.Count(c.Missed, "snapshot"))
	}

	if c.Objects > 0 && c.Snapshots+c.Segments == 0 {
		fmt.Fprintf(&text, "Copied %s, such as descriptions and records\n", output.Count(c.Objects, "small object"))
	} else if c.Objects > 0 {
		fmt.Fprintf(&text, "Copied %s and %s of changes, %s\n", output.Count(c.Snapshots, "snapshot"), output.Count(c.Segments, "segment"), output.Size(c.Size))
	} else if len(c.Damaged) == 0 {
		text.WriteString("Nothing is new\n")
	}
	if p := c.Pruned; p != nil && len(p.Bases)+len(p.Thinned)+p.Unfinished > 0 {
		text.WriteString("Outdated in the copy:\n" + p.Words())
	}

	if c.Revision > 0 {
		fmt.Fprintf(&text, "The copy ends at revision %d, %s\n", c.Revision, c.Until.Local().Format("2006-01-02 15:04:05 -07:00"))
	}
	text.WriteString(c.stale)
	if c.unmarked {
		text.WriteString("It was not recorded that the copy keeps everything: these credentials have no access to policies/\n")
	}

	n := output.Count(c.Uncompared, "older snapshot")
	switch {
	case c.All && c.Uncompared > 0:
		fmt.Fprintf(&text, "Not compared: %s, pruned in the copy. To fetch pruned objects again, add a policy that keeps them\n", n)
	case c.Uncompared > 0:
		fmt.Fprintf(&text, "Not compared: %s with changes, and the content of what was copied before; --all does that\n", n)
	case !c.All:
		text.WriteString("Not compared: the content of what was copied before; --all does that\n")
	}
	return text.String()
}
