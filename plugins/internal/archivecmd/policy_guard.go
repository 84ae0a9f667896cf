package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// errSuperseded is returned if a scheduled job has a policy that the archive no longer has.
var errSuperseded = errors.New("the policy of this job was superseded")

// policyGuard compares the policy of a run with those that an archive has recorded.
type policyGuard struct {
	access  *Access
	archive *archive.Archive
	policy  *Policy
	keeps   retention
	retype  Retype
	job     archive.JobID // "": the run is not a job of archive install
	warned  []string

	passed     bool // check has succeeded before
	unrecorded bool // the credentials do not allow the first record, and no job relies on it
	postponed  bool // the disk was full, so adopt has to be called again after prune
}

// guard returns the guard for a run of this process, after it has warned of flags without an effect.
func (p *Policy) guard(access *Access, a *archive.Archive, retype Retype) *policyGuard {
	g := &policyGuard{access: access, archive: a, policy: p, keeps: p.retention(), retype: retype, job: archive.JobID(os.Getenv(archive.JobVariable))}
	for _, text := range p.Redundant() {
		g.warn("%s", text)
	}
	return g
}

// warn prints a warning, unless it has printed the same one before.
func (g *policyGuard) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(g.warned, text) {
		g.warned = append(g.warned, text)
		g.access.warn("warning: %s", text)
	}
}

// policyHistory summarizes the records of an archive, back to the newest one of a job.
type policyHistory struct {
	newest   archive.PolicyRecord // zero: there is none
	last     *retention           // of the newest intact record; nil: there is none
	known    bool                 // a record has the ID and the policy of the job
	replaced bool                 // a later record belongs to another job
	damaged  bool                 // a later record is damaged
}

// has reports whether r is known to be the current policy.
func (h policyHistory) has(r retention) bool {
	return h.last != nil && *h.last == r && !h.newest.Damaged
}

func (g *policyGuard) readHistory(ctx context.Context) (h policyHistory, err error) {
	for r, err := range g.archive.Policies(ctx) {
		if err != nil {
			return h, fmt.Errorf("read its record: %w", err)
		}

		if h.newest.Number == 0 {
			h.newest = r
		}
		if r.Damaged {
			h.damaged = true
			continue
		}

		if h.last == nil {
			h.last = new(retentionOf(r))
		}
		h.known = r.Job == string(g.job) && retentionOf(r) == g.keeps
		if h.known || g.job == "" {
			break
		}
		h.replaced = h.replaced || r.Job != ""
	}
	return h, nil
}

// superseded reports whether the run is a job with an earlier policy of the archive. A job that the archive does not
// know is a new one, because archive install cannot reach every archive.
func (g *policyGuard) superseded(h policyHistory) bool {
	switch {
	case g.job == "", h.last == nil, h.has(g.keeps):
		return false
	case h.known && (h.replaced || h.newest.Damaged):
		return true
	}
	mayBeOld := h.known || h.damaged || g.job == archive.InheritedJob
	return mayBeOld && g.keeps.keepsLess(*h.last)
}

// check refuses a superseded job, and a policy that keeps less than the recorded one without consent. It returns the
// number for the record of the run, or 0 if it needs none.
func (g *policyGuard) check(ctx context.Context) (next int64, err error) {
	if g.job == "" && !g.keeps.deletes() {
		return 0, nil
	}

	h, err := g.readHistory(ctx)
	if err != nil {
		return 0, g.consentToUnread(ctx, err)
	}

	currentJob := h.known && !h.replaced
	switch {
	case !g.keeps.deletes() && (h.last == nil || g.superseded(h)): // such a job does no harm
		return 0, nil
	case g.superseded(h):
		return 0, g.refusal(h)
	case h.has(g.keeps) && (g.job == "" || currentJob): // the policy is already recorded
		return 0, nil
	}

	if err := g.consent(ctx, h); err != nil {
		return 0, err
	}
	g.passed = true
	return h.newest.Number + 1, nil
}

// consent returns ErrKeepsLess unless the user has consented to all that the policy gives up.
func (g *policyGuard) consent(ctx context.Context, h policyHistory) error {
	previous := previousPolicy{of: g.archive.Bucket.URL(), keeps: h.last}
	if h.newest.Damaged {
		previous.unknown = output.WithHint(errors.New("its last record in the directory policies/ is damaged, or was sealed with another key"), "check the URL and the key")
	}

	// A copy has no record, and neither has an archive whose credentials could not store one. After the first check,
	// this run may have copied such snapshots itself.
	if h.newest.Number == 0 && g.keeps.deletes() && !g.keeps.hasTiers() && !g.passed {
		kept, err := g.archive.HasKept(ctx)
		if err != nil {
			return err
		}
		if kept {
			previous.unknown = output.WithHint(errors.New("it has daily, weekly or monthly snapshots, but no record of the policy that has kept them"),
				"to keep these snapshots, add the flags for their tiers")
		}
	}
	return g.policy.consentTo(previous, g.retype)
}

// consentToUnread is consent for an archive whose records could not be read. If its store does not work at all, that
// is the error.
func (g *policyGuard) consentToUnread(ctx context.Context, cause error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, err := range g.archive.Bucket.List(ctx, "", "") {
		if err != nil {
			return err
		}
		break
	}
	return g.policy.consentTo(previousPolicy{of: g.archive.Bucket.URL(), unknown: cause}, g.retype)
}

func (g *policyGuard) refusal(h policyHistory) error {
	url := g.archive.Bucket.URL()
	err := fmt.Errorf("nothing was changed: %w. It keeps %s; but %s now keeps %s", errSuperseded, g.keeps, url, h.last)
	if h.newest.Damaged {
		err = fmt.Errorf("nothing was changed: it is not known whether %w, because the last record in the directory policies/ of %s is damaged", errSuperseded, url)
	}
	return output.WithHint(err, "a restore may have brought back an old CronJob: run archive install with the policy that you want. "+
		"With GitOps, apply the current manifest. To confirm the policy of this job, run its command once without %s", archive.JobVariable)
}

// adopt is check, and then records the policy. A record that cannot be stored is not an error, because prune
// must work on a full disk, and without the permission to write.
func (g *policyGuard) adopt(ctx context.Context) error {
	for tried := int64(0); ; {
		next, err := g.check(ctx)
		if err != nil {
			return err
		}
		if next == 0 {
			return nil
		}

		err = g.record(ctx, next)
		if errors.Is(err, bucket.ErrExists) && next > tried { // another process has just recorded a policy
			tried = next
			continue
		}
		if isFull(err) && g.keeps.deletes() && !g.postponed {
			g.postponed = true
			return nil
		}

		// Credentials that may only write to pruned/ are a supported setup, so they cause no warning in each run.
		optional := next == 1 && (g.job == "" || g.job == archive.InheritedJob)
		g.unrecorded = optional && errors.Is(err, bucket.ErrDenied)
		if err != nil && ctx.Err() == nil && !g.unrecorded {
			g.warn("the policy was not recorded in the directory policies/, so a later policy is not compared with it: %v", err)
		}
		return ctx.Err()
	}
}

func (g *policyGuard) record(ctx context.Context, number int64) error {
	return g.archive.RecordPolicy(ctx, archive.PolicyRecord{
		Number: number, Job: string(g.job),
		Keep: g.keeps[everyMoment], Daily: g.keeps[daily], Weekly: g.keeps[weekly], Monthly: g.keeps[monthly],
	})
}

// CheckInstall returns ErrKeepsLess if Install would refuse the policy. It changes nothing. recorded reports whether the
// archive has the record of a policy.
func (p *Policy) CheckInstall(ctx context.Context, a *archive.Archive, retype Retype) (recorded bool, err error) {
	a.Admit(ctx)

	g := &policyGuard{archive: a, policy: p, keeps: p.retention(), retype: retype}
	h, err := g.readHistory(ctx)
	if err != nil {
		return false, g.consentToUnread(ctx, err)
	}
	return h.newest.Number > 0, g.consent(ctx, h)
}

// Install records the policy for a new job with an ID, which supersedes all other jobs. It returns the ID that the job
// must use: the recorded one if the policy is unchanged, and otherwise id. The zero Policy keeps everything.
func (p *Policy) Install(ctx context.Context, a *archive.Archive, id archive.JobID, retype Retype) (archive.JobID, error) {
	a.Admit(ctx)

	g := &policyGuard{archive: a, policy: p, keeps: p.retention(), retype: retype}
	h, err := g.readHistory(ctx)
	switch {
	case err != nil:
		return id, err
	case h.last == nil && p.IsZero():
		return id, nil
	case h.has(g.keeps) && h.newest.Job != "":
		return archive.JobID(h.newest.Job), nil
	}

	if err := g.consent(ctx, h); err != nil {
		return id, err
	}
	g.job = id
	return id, g.record(ctx, h.newest.Number+1)
}
