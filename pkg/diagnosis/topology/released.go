package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// EffectOf returns a number for the meaning of a step of the verdict, or 0 if only the user can take that step.
//
// Deprecated: the numbers have no public names. Use the field Do of the step.
func (c *ControlPlane) EffectOf(s Step) int {
	effects := map[decision.Kind]int{
		decision.StartKubelet: 1,
		decision.Unlock:       2,
		decision.StopRestarts: 3,
		decision.SaveMember:   4, decision.SaveOlder: 4,
		decision.LastResort: 5,
		decision.Compact:    6, decision.Defragment: 6, decision.Disarm: 6,
		decision.KeepCopy: 7,
		decision.GiveUp:   8,
	}
	for _, a := range c.decided.Actions {
		if effects[a.Kind] != 0 && slices.Contains(c.stepsOf(a), s) {
			return effects[a.Kind]
		}
	}
	return 0
}
