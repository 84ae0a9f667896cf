package archivecmd

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Beyond lists the timelines that an archive keeps although they are older than its policy.
type Beyond struct {
	Timelines []archive.EndedLine `json:"timelines"` // of which the last snapshot and its changes are kept
	Command   string              `json:"command"`   // deletes them
}

// beyond returns the timelines that an archive keeps from before since, or nil.
func (p *Policy) beyond(ctx context.Context, access *Access, a *archive.Archive, since time.Time) (*Beyond, error) {
	ended, err := a.EndedBefore(ctx, since)
	if len(ended) == 0 {
		return nil, err
	}

	deleting := *p
	deleting.GiveUp = []string{retention.LossTimelines}
	command := deleting.AddTo(hint.Archive("prune", a.Bucket.URL()), "").Switch("yes")
	return &Beyond{ended, command.For(access.hints())}, nil
}

// RecordedPolicy returns the newest intact record of a policy as flags, or the zero Policy. byJob reports whether a
// scheduled job applies it.
func RecordedPolicy(ctx context.Context, a *archive.Archive) (p Policy, byJob bool, err error) {
	for r, err := range a.Policies(ctx) {
		if err != nil {
			return p, false, err
		}
		if !r.Damaged {
			return policyFor(retention.PeriodsOf(r)), r.Job != "", nil
		}
	}
	return p, false, nil
}

// ReadBeyond returns the timelines that an archive keeps beyond its recorded policy, or nil. It needs no key.
func ReadBeyond(ctx context.Context, access *Access, a *archive.Archive) (*Beyond, error) {
	recorded, _, err := RecordedPolicy(ctx, a)
	if recorded.IsZero() {
		return nil, err
	}
	policy, err := recorded.at(ctx, a, time.Now())
	if err != nil {
		return nil, err
	}
	return recorded.beyond(ctx, access, a, policy.Since)
}

// Words returns the result as text for the user. b may be nil.
func (b *Beyond) Words() string {
	if b == nil {
		return ""
	}

	var p output.Page
	b.Describe(&p)
	return p.String()
}

// Describe adds the timelines and the command to a page.
func (b *Beyond) Describe(p *output.Page) {
	p.Line("Kept beyond the policy: the last snapshot and changes of %s from before a restore", output.Count(len(b.Timelines), "timeline"))
	for _, l := range b.Timelines {
		p.Raw("  " + l.Line + ", until " + l.Until.Local().Format(LocalTime))
	}
	p.Line("If you no longer need that data, delete it:")
	p.Command(b.Command)
}
