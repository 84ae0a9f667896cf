package archivecmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// ErrKeepsLess is returned if a policy keeps less than the previous one, or may do so, and the user has not consented.
var ErrKeepsLess = errors.New("keeps less")

// Retype returns the command of the user with another policy.
type Retype func(Policy) hint.Command

// previousPolicy is what is known about the policy that a new one replaces.
type previousPolicy struct {
	of      string     // what has the policy, for messages
	keeps   *retention // the last one that is known; nil: none
	unknown error      // why there may be a later one, which is not known; nil: there is none
}

// consentTo returns ErrKeepsLess unless the flags keep all that the previous policy keeps, or name each loss in --give-up.
func (p *Policy) consentTo(previous previousPolicy, retype Retype) error {
	keeps := p.retention()
	if !keeps.deletes() {
		return nil
	}

	var needed []string
	if previous.keeps != nil {
		needed = keeps.lossesFrom(*previous.keeps)
	}
	if previous.unknown != nil {
		needed = append(needed, lossUnknown)
	}
	if !slices.ContainsFunc(needed, func(loss string) bool { return !slices.Contains(p.GiveUp, loss) }) {
		return nil
	}

	consenting := *p
	consenting.GiveUp = needed
	if previous.unknown != nil {
		err := fmt.Errorf("nothing was changed: it is not known whether this policy %w than that of %s: %w", ErrKeepsLess, previous.of, previous.unknown)
		return output.WithHint(err, "%s\nif this is the whole policy that you want: %s",
			hint.AdviceOf(previous.unknown).Or(hint.Advise("check the URL, and that the credentials can read the directory policies/")), retype(consenting))
	}

	err := fmt.Errorf("nothing was changed: this policy %w than that of %s. It keeps %s; the current one keeps %s", ErrKeepsLess, previous.of, keeps, previous.keeps)
	stay := hint.Advise("to keep everything, use no policy")
	if previous.keeps.deletes() {
		stay = hint.Advise("to keep the current policy: %s", retype(previous.keeps.policy()))
	}
	return output.WithHint(err, "%s\nto give up older %s: %s", stay, notation.List(lossWords(needed)), retype(consenting))
}

// lossWords returns the data that the tiers with these names keep, for a message.
func lossWords(names []string) (words []string) {
	for _, name := range names {
		if name != losses()[everyMoment] {
			name += " snapshots"
		}
		words = append(words, name)
	}
	return words
}

// CheckAgainst returns ErrKeepsLess if the flags keep less than the policy of an installed job without the user's
// consent. job names it in the message.
func (p *Policy) CheckAgainst(installed Policy, job string, retype Retype) error {
	if installed.IsZero() { // a first policy gives up no other
		return nil
	}
	return p.consentTo(previousPolicy{of: job, keeps: new(installed.retention())}, retype)
}
