package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Retype returns the command of the user with another policy.
type Retype func(Policy) hint.Command

// Guard returns the guard that decides whether the flags may delete data of an archive.
func (p *Policy) Guard(a *archive.Archive) *retention.Guard {
	return &retention.Guard{Archive: a, Keeps: p.periods(), GiveUp: p.GiveUp}
}

// guardOfRun returns the guard for a run of this process, after it has warned of flags without an effect.
func (p *Policy) guardOfRun(access *Access, a, endOf *archive.Archive) *retention.Guard {
	for _, text := range p.Redundant() {
		access.warn("warning: %s", text)
	}
	g := p.Guard(a)
	g.Job = archive.JobID(os.Getenv(archive.JobVariable))
	g.EndOf = endOf
	return g
}

// reportRecord warns if the policy of a run was not recorded, unless that record is optional.
func reportRecord(ctx context.Context, access *Access, g *retention.Guard) {
	if g.NotRecorded != nil && ctx.Err() == nil && !g.RecordIsOptional() {
		access.warn("warning: the policy was not recorded in the directory policies/, so a later policy is not compared with it: %v", g.NotRecorded)
	}
}

// CheckAgainst returns retention.ErrKeepsLess if the flags keep less than the policy of an installed job without the
// user's consent. job names it in the message.
func (p *Policy) CheckAgainst(installed Policy, job string) error {
	if installed.IsZero() { // only the archive shows whether a first policy deletes anything, so the job checks that
		return nil
	}
	return retention.Previous{Of: job, Keeps: new(installed.periods())}.Consent(p.periods(), p.GiveUp)
}

// NothingChanged is the outcome for Explain if a command has stopped before its first change.
const NothingChanged = "nothing was changed"

// Explain adds the outcome of the command and the next commands to the refusal of a guard. It returns other errors unchanged.
func (p *Policy) Explain(err error, outcome string, retype Retype) error {
	if !retention.IsRefusal(err) {
		return err
	}
	err = fmt.Errorf("%s: %w", outcome, err)
	refusal, is := errors.AsType[*retention.Refusal](err)
	if !is {
		return err
	}

	consenting := *p
	consenting.GiveUp = refusal.Needed
	if refusal.Unknown != nil {
		return output.WithHint(err, "%s\nif this is the whole policy that you want: %s",
			hint.AdviceOf(refusal.Unknown).Or(hint.Advise("check the URL, and that the credentials can read the directory policies/")), retype(consenting))
	}
	return output.WithHint(err, "%s\nto give up older %s: %s", adviceToStay(refusal, retype), notation.List(lossWords(refusal.Needed)), retype(consenting))
}

const keepEverything = "to keep everything, copy without a policy, and do not prune"

// adviceToStay returns how the user avoids the losses of a refused policy.
func adviceToStay(r *retention.Refusal, retype Retype) hint.Advice {
	switch {
	case r.Keeps == nil || !r.Keeps.Deletes() || len(r.New.LossesFrom(*r.Keeps)) == 0:
		return hint.Advise(keepEverything)
	case !r.Copy:
		return hint.Advise("to keep the current policy: %s", retype(policyFor(*r.Keeps)))
	}

	longest := *r.Keeps
	for tier, period := range r.New {
		longest[tier] = max(longest[tier], period)
	}
	both := policyFor(longest)
	if r.LosesAnyway {
		both.GiveUp = longest.LossesFrom(retention.Everything())
	}
	return hint.Advise("%s. To keep what this policy or the source's keeps: %s", keepEverything, retype(both))
}

// lossWords returns the data that the tiers with these names keep, for a message.
func lossWords(names []string) (words []string) {
	for _, name := range names {
		if name != retention.Losses()[retention.EveryMoment] {
			name += " snapshots"
		}
		words = append(words, name)
	}
	return words
}
