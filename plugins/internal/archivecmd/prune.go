package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Prune contains the flags of "archive prune".
type Prune struct {
	Policy
	Yes bool
}

// PruneHelp describes the command.
const PruneHelp = `Without --yes, prune only lists what it would delete: snapshots and changes that
the retention policy no longer needs, and unfinished uploads. The last snapshot
of a timeline is kept with its changes, whatever its age, because a restore may
have discarded that data by mistake. prune names such timelines. To delete those
that ended before the period of --keep, add --give-up timelines.

With --keep-daily, --keep-weekly or --keep-monthly, the first snapshot of each
such period (in UTC) stays longer, without its changes. All times count back
from the end of the archive, or from now if that is earlier.

The archive records its policy. If the flags keep less than that, or the record
cannot be read, prune deletes nothing and exits with 6. To shorten a policy,
name the tiers that lose data in --give-up, once. --yes does not imply that. A
copy without a policy keeps everything, so its first policy needs --give-up,
too, if it deletes data or keeps less than the policy of the source.

Give a key of the archive; the writing key is enough. prune authenticates its
records with it, so that readers do not report the deleted objects as lost. Use
credentials that allow deleting objects: the archivers in the cluster do not
need this permission. If prune is interrupted, run it again.`

// AddFlags adds the flags to fs.
func (p *Prune) AddFlags(fs *pflag.FlagSet) {
	p.Policy.AddFlags(fs)
	fs.BoolVarP(&p.Yes, "yes", "y", false, "delete")
}

// Pruned is the result of Prune.
type Pruned struct {
	Deleted bool         `json:"deleted"`           // false: nothing was deleted, because --yes is missing
	Bases   []PrunedBase `json:"bases"`             // snapshots, each with the changes after it
	Thinned []PrunedBase `json:"thinned,omitempty"` // snapshots that are kept without their changes; size is that of the changes
	Size    int64        `json:"size"`              // in bytes

	Unfinished int       `json:"unfinished"`     // number of uploads that were never finished
	Since      time.Time `json:"since,omitzero"` // every moment from then on is kept

	Beyond *Beyond `json:"beyondPolicy,omitempty"` // timelines that are kept although they are older; absent if there are none

	unrecorded bool // the credentials do not allow recording the policy
}

// PrunedBase is a snapshot with the changes after it.
type PrunedBase struct {
	Line     string    `json:"line"`
	Base     string    `json:"base"`
	Revision int64     `json:"revision"`
	Taken    time.Time `json:"taken"`
	Size     int64     `json:"size"`
}

// Run finds outdated snapshots and changes, and deletes them if Yes is set. listErr is why it could not
// search for unfinished uploads: some stores cannot list them, or refuse this to the user.
func (p *Prune) Run(ctx context.Context, access *Access, url string) (pruned Pruned, listErr, err error) {
	a, err := access.Place(ctx, url)
	if err != nil {
		return pruned, nil, err
	}
	if err := access.findKeyFor(ctx, a, forWriting()); err != nil {
		return pruned, nil, err
	}
	retype := func(other Policy) hint.Command { return other.AddTo(hint.Archive("prune", url), "").When(p.Yes, "yes") }
	guard := p.guardOfRun(access, a, a)
	pruned, listErr, err = p.run(ctx, access, guard, a)
	reportRecord(ctx, access, guard)
	return pruned, listErr, p.Explain(err, NothingChanged, retype)
}

// run is Run for the archive of a guard, which is open for writing. The policy counts back from the end of another
// archive, or of the same one.
func (p *Prune) run(ctx context.Context, access *Access, guard *retention.Guard, endOf *archive.Archive) (pruned Pruned, listErr, err error) {
	a := guard.Archive
	now := time.Now()
	progress := access.progress()

	a.Admit(ctx) // the records of what is deleted need the secret of the archive
	keyErr := a.CheckKey(ctx)
	keyless := errors.Is(keyErr, archive.ErrKey) && !a.Key.Encrypts()
	if errors.Is(keyErr, archive.ErrKey) && !keyless && needsNoKey(ctx, guard) {
		a.Key = archive.Key{}
	} else if keyErr != nil && !keyless {
		return pruned, nil, fmt.Errorf("nothing was deleted from %s: %w", a.Bucket.URL(), keyErr)
	}

	policy, err := p.at(ctx, endOf, now)
	if err != nil {
		return pruned, nil, err
	}
	plan, err := a.PlanPrune(ctx, policy, progress)
	if errors.Is(err, archive.ErrEmpty) {
		err = whyEmpty(ctx, *a, err)
	}
	if err == nil {
		err = a.CheckRecords(ctx, plan)
	}
	if err == nil {
		err = p.comparePolicy(ctx, access, guard, keyless)
	}

	if err == nil && p.Yes {
		plan, err = a.Prune(ctx, plan, progress)
	}
	if err == nil && isFull(guard.NotRecorded) { // there may be space now
		err = guard.Adopt(ctx)
	}
	if err != nil {
		return pruned, nil, err
	}

	pruned = Pruned{Deleted: p.Yes, Bases: []PrunedBase{}, Size: plan.Size(), Since: policy.Since, unrecorded: guard.RecordIsOptional()}
	for _, f := range plan.Delete {
		pruned.Bases = append(pruned.Bases, PrunedBase{f.Line, f.Name, f.Revision, f.Taken, f.Size})
	}
	for _, f := range plan.Thin {
		pruned.Thinned = append(pruned.Thinned, PrunedBase{f.Line, f.Name, f.Revision, f.Taken, f.ChangesSize()})
	}
	for _, f := range plan.Damaged {
		access.warn("warning: the snapshot %s/%s is damaged, so it replaces no other. To check the archive: %s",
			f.Line, f.Name, hint.Either(hint.Archive("status", a.Bucket.URL()), hint.SnapshotX("verify", a.Bucket.URL())).For(access.hints()))
	}

	if p.Yes {
		if err := a.RecordOutdated(ctx, policy); err != nil && ctx.Err() == nil {
			access.warn("warning: what was deleted is not recorded, so other commands will report its earlier versions as lost: %v. To record it, repeat this command with the key of the archive and the permission to write", err)
		}
	}

	if !policy.Ended {
		if pruned.Beyond, err = p.beyond(ctx, access, a, policy.Since); err != nil {
			return pruned, nil, err
		}
	}

	keep, _ := Age(p.Keep) // unfinished uploads restore nothing, so their age counts from now
	pruned.Unfinished, listErr = bucket.Sweep(ctx, a.Bucket, now.Add(-max(keep, unfinishedFor)), p.Yes)
	return pruned, listErr, ctx.Err()
}

// needsNoKey reports whether the archive is not encrypted, and has recorded the policy of the run. A needless key may
// mean that the URL is wrong, but an archive's own policy does it no harm.
func needsNoKey(ctx context.Context, guard *retention.Guard) bool {
	keyless := &archive.Archive{Bucket: guard.Archive.Bucket}
	return keyless.CheckKey(ctx) == nil && retention.IsRecorded(ctx, keyless, guard.Keeps)
}

// comparePolicy compares the policy with the last one. It records the policy if the run applies it to the whole archive.
func (p *Prune) comparePolicy(ctx context.Context, access *Access, guard *retention.Guard, keyless bool) error {
	if !keyless && p.Yes && guard.Archive.Line == "" {
		return guard.Adopt(ctx)
	}
	err := guard.Check(ctx)
	if err == nil && keyless {
		access.warn("warning: without a key, prune cannot record its policy or what it deletes. Give the writing key: --archive-key FILE")
	}
	return err
}

// whyEmpty returns an error with the way back if the store has earlier versions of an archive, and else empty.
func whyEmpty(ctx context.Context, a archive.Archive, empty error) error {
	a.UseVersions()
	a.Admit(ctx)
	if _, err := a.LinesAt(ctx, archive.Moment{}); err != nil && len(a.SoftDeleted()) == 0 {
		return empty
	}
	url := a.Bucket.URL()
	return output.WithHint(fmt.Errorf("%w in %s: its objects were deleted, and the backup storage still has their versions", archive.ErrEmpty, url),
		"bring them back: %s", hint.Archive("repair", url).Switch("yes"))
}

// unfinishedFor is the minimum age of unfinished uploads that are deleted.
const unfinishedFor = 24 * time.Hour

// Words returns the result as text for the user.
func (p Pruned) Words() string {
	var text strings.Builder
	if !p.Since.IsZero() {
		fmt.Fprintf(&text, "Keeps every point in time since %s\n", p.Since.Local().Format("2006-01-02 15:04:05 -07:00"))
	}
	if p.unrecorded {
		text.WriteString("The policy was not recorded: these credentials may not write to policies/\n")
	}

	all := slices.Concat(p.Bases, p.Thinned)
	slices.SortStableFunc(all, func(a, b PrunedBase) int { return a.Taken.Compare(b.Taken) })
	for _, b := range all {
		roundedUp := b.Taken.Add(time.Second - 1) // an earlier time does not select the snapshot
		fmt.Fprintf(&text, "%s  revision %d, %s", roundedUp.Local().Format("2006-01-02 15:04:05 -07:00"), b.Revision, output.Size(b.Size))
		if slices.Contains(p.Thinned, b) {
			text.WriteString(" of changes; the snapshot stays")
		}
		text.WriteString("\n")
	}
	if p.Unfinished > 0 {
		fmt.Fprintf(&text, "Unfinished uploads: %d\n", p.Unfinished)
	}

	var what []string
	if n := len(p.Bases); n > 0 {
		what = append(what, output.Count(n, "snapshot")+" with dependent changes")
	}
	if n := len(p.Thinned); n > 0 {
		what = append(what, "the changes after "+output.Count(n, "kept snapshot"))
	}
	switch {
	case what == nil && p.Unfinished > 0 && !p.Deleted:
		text.WriteString("Would delete them: add --yes\n")
	case what == nil && p.Unfinished > 0:
		text.WriteString("Deleted them\n")
	case what == nil:
		text.WriteString("Nothing is outdated: the newest snapshot is always kept\n")
	case p.Deleted:
		fmt.Fprintf(&text, "Deleted %s, %s\n", strings.Join(what, ", and "), output.Size(p.Size))
	default:
		fmt.Fprintf(&text, "Would delete %s, %s: add --yes\n", strings.Join(what, ", and "), output.Size(p.Size))
	}
	text.WriteString(p.Beyond.Words())
	return text.String()
}
