package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// copyRun is a run of "archive copy" whose archives are open. The guard has the destination.
type copyRun struct {
	*Copy
	access  *Access
	from    *archive.Archive
	guard   *retention.Guard
	refusal error // why the policy may not be applied; nil: it may, or there is none

	earlier  Pruned // what was deleted to make room
	unmarked bool   // see Copied
}

// prunes reports whether the run applies a policy. A refused policy never stops the copying, so that a scheduled copy
// stays current.
func (r *copyRun) prunes() bool { return !r.IsZero() && r.refusal == nil }

// policy returns what the run fetches.
func (r *copyRun) policy(ctx context.Context) (archive.Policy, error) {
	now := time.Now()
	if r.prunes() {
		return r.at(ctx, r.from, now)
	}
	if r.refusal != nil { // without the key, consent would not be enough
		return archive.Policy{}, r.from.CheckKey(ctx)
	}
	return archive.Policy{}, nil
}

// begin records what the copy keeps. It does so first, so that this is known after an interruption, too.
func (r *copyRun) begin(ctx context.Context) error {
	if r.refusal == nil {
		if err := r.guard.Adopt(ctx); err != nil || r.prunes() {
			return err
		}
	}

	err := r.guard.Archive.MarkAsCopy(ctx, r.from)
	if r.unmarked = errors.Is(err, bucket.ErrDenied); r.unmarked {
		return nil
	}
	return err
}

// copy stores the new objects.
func (r *copyRun) copy(ctx context.Context) (Copied, error) {
	policy, err := r.policy(ctx)
	if err != nil {
		return Copied{}, err
	}

	options := archive.CopyOptions{Policy: policy, All: r.All, Accept: r.Accept, Progress: r.access.progress(), Begin: r.begin}
	done, err := r.from.Copy(ctx, r.guard.Archive, options)
	full := isFull(err) && errors.As(err, new(archive.DestinationError))
	if full && r.refusal != nil {
		return Copied{}, r.explainRefusal(r.refusal, r.To+" is full, and was not pruned")
	}
	if full && r.prunes() && r.makeRoom(ctx) {
		done, err = r.from.Copy(ctx, r.guard.Archive, options)
	}
	if err != nil {
		return Copied{}, r.explainRefusal(err, NothingChanged)
	}

	copied := resultOf(done)
	copied.All = r.All
	copied.stale = StaleWarning(r.From, copied.Until)
	copied.unmarked = r.unmarked
	copied.refusal = r.explainRefusal(r.refusal, "new objects were copied, but nothing was deleted")
	if !done.Sealed {
		r.access.warn("warning: without a key, only digests and names were checked, so forged objects would be copied. Give the writing key: --archive-key FILE")
	}
	return copied, nil
}

// explainRefusal is Policy.Explain for this command.
func (r *copyRun) explainRefusal(err error, outcome string) error {
	err = r.Explain(err, outcome, r.retype(r.access.Writing))
	if refusal, is := errors.AsType[*retention.Refusal](err); is && r.guard.Job != "" {
		return hint.New(err, "%s\nor give that consent to the CronJob: %s", hint.AdviceOf(err), hint.Plugin("archive install").List("copy-give-up", refusal.Needed))
	}
	return err
}

// makeRoom prunes a full copy, and reports whether that has freed space. Usually that is the last step, which a full
// disk would prevent in every run. The policy counts back from the end of the source, because the end of a full copy
// does not advance.
func (r *copyRun) makeRoom(ctx context.Context) bool {
	var err error
	r.earlier, _, err = (&Prune{Policy: r.Policy, Yes: true}).run(ctx, r.access, r.guard, r.from)
	switch {
	case err == nil && r.earlier.Size > 0:
		r.access.warn("%s was full, so its policy was applied first", r.To)
	case err != nil && !errors.Is(err, archive.ErrEmpty):
		r.access.warn("warning: %s is full, and was not pruned: %v", r.To, err)
	}
	return r.earlier.Size > 0
}

// prune applies the policy, if the run has one, and adds what it has deleted to the result.
func (r *copyRun) prune(ctx context.Context, destination *Access, copied *Copied) error {
	if !r.prunes() || copied.Revision == 0 {
		return nil
	}

	pruned, listErr, err := (&Prune{Policy: r.Policy, Yes: true}).run(ctx, destination, r.guard, r.guard.Archive)
	if err != nil {
		return fmt.Errorf("everything was copied, but %s was not pruned: %w", r.To, r.explainRefusal(err, "its record has just changed"))
	}
	if listErr != nil {
		r.access.warn("warning: the copy was not checked for unfinished uploads: %v", listErr)
	}

	pruned.Bases = slices.Insert(pruned.Bases, 0, r.earlier.Bases...)
	pruned.Thinned = slices.Insert(pruned.Thinned, 0, r.earlier.Thinned...)
	pruned.Size += r.earlier.Size
	copied.Pruned = &pruned
	return nil
}
