package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// A slow member is never replaced: it may still serve, and it would be as slow with restored data.
const (
	slowSync   = 0.1 // seconds from which a disk is called slow; etcd's default interval between heartbeats
	manyWrites = 100 // waiting writes from which an etcd is called overloaded
)

// hasSlowDisk reports whether etcd needs so long to sync its WAL that the cluster is degraded.
func (h *Health) hasSlowDisk() bool { return h.SyncSeconds >= slowSync }

// slowness returns a sentence about a slow disk or an overloaded etcd on the node with this name, or "".
func (h *Health) slowness(node string) string {
	switch {
	case h.hasSlowDisk():
		return fmt.Sprintf(" The disk of %s is slow: etcd needs %.0f ms on average to sync its WAL.", node, 1000*h.SyncSeconds)
	case h.WaitingWrites >= manyWrites:
		return fmt.Sprintf(" etcd on %s is overloaded: %d writes are waiting.", node, h.WaitingWrites)
	case h.Stalled:
		return fmt.Sprintf(" etcd on %s is overloaded, or waits for a disk: it has applied none of its waiting writes for a second.", node)
	}
	return ""
}

// slowAdvice returns the sentences about slow members with their advice. It returns "" if there are none, or if the state
// has another cause.
func slowAdvice(state, sentences string) string {
	if sentences == "" || !slices.Contains([]string{StateHealthy, StateDegraded, StateDown, StateUnknown}, state) {
		return ""
	}
	return sentences + " A restore does not help: see `" + hint.Help("slow").String() + "`."
}

// slowSentences returns the sentences about the slow members of a control plane in a state, or "".
func (c *ControlPlane) slowSentences(state string) string {
	var sentences strings.Builder
	for _, n := range c.reporting(func(r *Report) bool { return r.Role.HasEtcd() }) {
		sentences.WriteString(n.Report.Health.slowness(n.Name))
	}
	return slowAdvice(state, sentences.String())
}

// slowDisks returns the advice for the members with slow disks. It has no actions if there are none.
func (c *ControlPlane) slowDisks() (a advice) {
	if slow := c.reporting(func(r *Report) bool { return r.Role.HasEtcd() && r.Health.hasSlowDisk() }); len(slow) > 0 {
		a.Add(task("give etcd on " + list(slow) + " a faster disk, or stop the other programs that write to it, then"))
		a.Add(lookAgain())
	}
	return a
}

// withSlowness adds the sentences about slow members to a decision. They come first, unless it has found another cause.
func (c *ControlPlane) withSlowness(d decision.Decision) decision.Decision {
	text := strings.TrimSpace(c.slowSentences(d.State))
	switch {
	case text == "":
	case d.Only(decision.Is[decision.ShowLog], decision.Is[decision.Task], decision.Is[decision.Wait], decision.Is[decision.Status]):
		d.Reasons = slices.Insert(slices.Clone(d.Reasons), 0, text)
	default:
		d.Say(text)
	}
	return d
}
