package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// CheckFailed is the kind of finding for a check that has failed, although the reports show no problem.
const CheckFailed Kind = "check-failed"

// HashCheck is the name of the check that compares the data of the members.
const HashCheck = "HashKV"

// Checks is the result of the checks of the command check, as far as it changes a healthy verdict.
type Checks struct {
	Failed    []FailedCheck
	Unchecked []string // names of the checks that were left out, or had no answer
}

// FailedCheck is a check that has failed.
type FailedCheck struct {
	Name, Evidence string
	Next           string // a hint for the user; may be ""
}

// clause names the checks that have failed.
func (k Checks) clause() string {
	var names []string
	for _, f := range k.Failed {
		names = append(names, f.Name)
	}
	return fmt.Sprintf(english.PluralWord(len(names), "the check %s fails", "the checks %s fail"), notation.List(names))
}

// TakeChecks completes a healthy verdict, which becomes degraded if a check has failed. It leaves other verdicts as they are.
func (c *ControlPlane) TakeChecks(k Checks) {
	if c.Verdict.State != StateHealthy {
		return
	}

	c.Verdict.Unchecked = slices.Clone(k.Unchecked)
	if c.hasSameData() {
		c.Verdict.Unchecked = slices.DeleteFunc(c.Verdict.Unchecked, func(name string) bool { return name == HashCheck })
	}
	if len(k.Failed) == 0 {
		return
	}

	for _, f := range k.Failed {
		c.add(Finding{Kind: CheckFailed, Message: f.Name + ": " + f.Evidence, Resolve: f.Next})
	}
	c.Verdict.State = StateDegraded
	c.Verdict.Message = c.healthyClause() + ", but " + k.clause() + "." + c.neverWritten()

	a := saying(c.Verdict.Message)
	a.Then(decision.Check{})
	c.decided = *a.In(StateDegraded)
}

// hasSameData reports whether the members of a healthy control plane need no further comparison.
func (c *ControlPlane) hasSameData() bool {
	return len(c.votersIn(Serving)) == c.Verdict.Voters && len(c.uncompared().Reasons) == 0
}

// WithChecks is like [ControlPlane.TakeChecks] for one node.
func (a Advice) WithChecks(k Checks) Advice {
	if a.State != StateHealthy || len(k.Failed) == 0 {
		return a
	}
	message := fmt.Sprintf("etcd is serving, but %s: %s.", k.clause(), strings.TrimSuffix(k.Failed[0].Evidence, "."))
	return Advice{StateDegraded, message, []step{do(decision.Check{})}}
}
