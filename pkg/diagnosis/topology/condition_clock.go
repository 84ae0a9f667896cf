package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// clockTolerance is how much the time in a report may differ from the time of the survey, which waits for the slowest
// node. With a larger difference, invalid certificates are blamed on the clock.
const clockTolerance = 10 * time.Minute

func formatMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }

// premature returns the certificates that are not valid yet.
func (r *Report) premature() []Certificate {
	return slices.DeleteFunc(slices.Clone(r.Certificates), func(c Certificate) bool { return c.ValidFrom == nil })
}

// clockDiffers reports whether certificates are invalid by the clock of the node, and the clock of this machine differs in the
// direction that explains it. New certificates would only be valid as long as the node's clock is wrong.
func (c *ControlPlane) clockDiffers(r *Report) bool {
	ahead := r.Time.Sub(c.Time)
	early, late := ahead < -clockTolerance && len(r.premature()) > 0, ahead > clockTolerance && len(r.old()) > 0
	return !c.Time.IsZero() && (early || late)
}

// clockProblem replaces the problems of certificates if clockDiffers.
func (c *ControlPlane) clockProblem(r *Report) problem {
	return problem{
		message: fmt.Sprintf("its clock shows %s, but yours shows %s", formatMinute(r.Time), formatMinute(c.Time)),
		remedy:  "Set the clock",
		steps:   commands("date -u -s " + c.Time.UTC().Format(time.RFC3339)),
	}
}

// wrongClock applies if a clock makes the certificates of members invalid.
func (c *ControlPlane) wrongClock() *decision.Decision {
	nodes := c.reporting(func(r *Report) bool { return c.clockDiffers(r) && (!r.Health.Serves || r.distrusted()) })
	if len(nodes) == 0 {
		return nil
	}

	var set advice
	for _, n := range nodes {
		set.Append(forNode(n.Name, c.clockProblem(n.Report).steps...), forNode(n.Name, n.Report.restart()...))
	}
	set.Add(task("repair the time synchronization there, then"), lookAgain())

	var a advice
	a.OnlyIf("if your own clock is right", set)

	a.Sayf("The certificates on %s are not valid according to the local clock: on %s, %s.", list(nodes), nodes[0].Name, c.clockProblem(nodes[0].Report).message)
	a.Say("Set the clock that is wrong, and keep the certificates and the data.")
	return a.In(c.stateWithout(nodes))
}

// stateWithout returns the state of the control plane if clients do not trust the members on these nodes.
func (c *ControlPlane) stateWithout(nodes []*Node) string {
	switch {
	case c.quorate():
		return StateDegraded
	case c.elsewhere() != "", slices.ContainsFunc(c.mayServe(true), func(n *Node) bool { return !slices.Contains(nodes, n) }):
		return StateUnknown
	}
	return StateDown
}

// waitsForCertificates reports whether etcd runs, and cannot be asked while certificates are not valid yet.
func (r *Report) waitsForCertificates() bool {
	return r.Data.InUse && !r.etcd().IsKnown() && len(r.premature()) > 0
}

// prematureProblem describes certificates that are not valid yet, if nothing shows that the clock is wrong now. It may have
// been wrong when they were created.
func (r *Report) prematureProblem() problem {
	all := r.premature()
	last := slices.MaxFunc(all, func(a, b Certificate) int { return a.ValidFrom.Compare(*b.ValidFrom) })
	const otherwise = "set the clock if it is wrong; otherwise"
	steps := []step{onlyIf(otherwise, r.renewalOf(all)...)}
	if slices.ContainsFunc(all, func(c Certificate) bool { return c.Renew == "" }) {
		steps = append([]step{task(otherwise + " wait until that time, or replace the certificates and any CA that is not valid yet, then")}, r.restart()...)
	}
	return problem{
		message: fmt.Sprintf("the certificate %s is not valid before %s, and the clock shows %s", last.Name, formatMinute(*last.ValidFrom), formatMinute(r.Time)),
		steps:   steps, sentence: true,
	}
}

const prematureAdvice = " The clock is wrong, or was wrong when the certificate was created. "

// notValidYet applies if members cannot be asked because their certificates are not valid yet.
func (c *ControlPlane) notValidYet() *decision.Decision {
	nodes := c.reporting((*Report).waitsForCertificates)
	if len(nodes) == 0 {
		return nil
	}

	a := c.renewals()
	for _, n := range slices.DeleteFunc(slices.Clone(nodes), c.canRenew) {
		a.Append(forNode(n.Name, n.Report.prematureProblem().steps...))
	}
	a.Add(lookAgain())
	a.Sayf("Clients do not trust the etcd on %s: %s.%s", list(nodes), nodes[0].Report.prematureProblem().message, prematureAdvice+c.unlessDamaged(noRestoreHelps))
	return a.In(c.stateWithout(nodes))
}

func (j nodeJudge) notValidYet() (Advice, bool) {
	if !j.waitsForCertificates() {
		return Advice{}, false
	}
	p := j.prematureProblem()
	return advise(StateDown, "etcd is not trusted: "+p.message+"."+prematureAdvice+j.unlessDamaged(noRestoreHelps), p.steps...)
}

// clockCaveat returns sentences for expired certificates, unless NTP confirms the clock.
func (r *Report) clockCaveat() string {
	if r.Repairs.ClockSynchronized {
		return ""
	}
	caveat := " If today is not " + r.Time.UTC().Format(time.DateOnly) + " in UTC, set the clock instead."
	if r.hasRenewable() {
		caveat += " recover only renews them itself if NTP or a second machine confirms the clock."
	}
	return caveat
}
