package retention

import (
	"errors"
	"fmt"
	"slices"
)

// ErrKeepsLess is returned if a policy keeps less than the previous one, or may do so, and the user has not consented.
var ErrKeepsLess = errors.New("keeps less")

// The values of --give-up that are not tiers.
const (
	LossUnknown   = "unknown"   // all that a policy keeps whose record is missing or cannot be read
	LossTimelines = "timelines" // the ends of earlier timelines, which every policy keeps
)

// Losses returns the values of --give-up: one for each tier, in their order, and then the values that are not tiers.
func Losses() []string {
	return []string{"changes", "daily", "weekly", "monthly", LossUnknown, LossTimelines}
}

// Previous is what is known about the policy that a new one replaces.
type Previous struct {
	Of      string   // what has the policy, for messages
	Keeps   *Periods // the last one that is known; nil: none
	Unknown error    // why there may be a later one, which is not known; nil: there is none

	// The next fields are for a copy without a policy, which keeps everything. Keeps is the policy of its source.
	Copy        bool
	Loses       bool // the new policy deletes data that the copy has
	LosesAnyway bool // the policy of the source does that, too
}

// Consent returns a *Refusal unless a policy keeps all that the previous one keeps, or giveUp names each loss.
func (p Previous) Consent(keeps Periods, giveUp []string) error {
	if !keeps.Deletes() {
		return nil
	}

	var needed []string
	if p.Loses {
		needed = keeps.LossesFrom(Everything())
	}
	if p.Keeps != nil {
		needed = slices.Compact(append(needed, keeps.LossesFrom(*p.Keeps)...))
	}
	if p.Unknown != nil {
		needed = append(needed, LossUnknown)
	}

	if slices.ContainsFunc(needed, func(loss string) bool { return !slices.Contains(giveUp, loss) }) {
		return &Refusal{Previous: p, New: keeps, Needed: needed}
	}
	return nil
}

// Refusal is ErrKeepsLess with the facts for a hint.
type Refusal struct {
	Previous
	New    Periods
	Needed []string // the values of --give-up with which the new policy is accepted
}

func (r *Refusal) Error() string {
	switch {
	case r.Unknown != nil:
		return fmt.Sprintf("it is not known whether this policy %v than that of %s: %v", ErrKeepsLess, r.Of, r.Unknown)
	case !r.Copy:
		return fmt.Sprintf("this policy %v than that of %s. It keeps %s; the current one keeps %s", ErrKeepsLess, r.Of, r.New, r.Keeps)
	}

	text := fmt.Sprintf("this policy %v than the copy %s, which has no policy and keeps everything. The new policy keeps %s", ErrKeepsLess, r.Of, r.New)
	if r.Keeps != nil {
		text += fmt.Sprintf("; the source of the copy keeps %s", r.Keeps)
	}
	return text
}

// Is reports whether target is ErrKeepsLess.
func (*Refusal) Is(target error) bool { return target == ErrKeepsLess }

// Unwrap returns why the previous policy is not known, or nil.
func (r *Refusal) Unwrap() error { return r.Unknown }

// IsRefusal reports whether an error of a Guard is its decision, and not a failure.
func IsRefusal(err error) bool { return errors.Is(err, ErrKeepsLess) || errors.Is(err, ErrSuperseded) }
