package proof

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// This file joins the checks and the verdict of status, so that neither contradicts the other.

// ForVerdict returns the checks that have failed or have no result.
func (r *Report) ForVerdict() (k topology.Checks) {
	for _, result := range r.Results {
		switch result.State {
		case Failed:
			failed := topology.FailedCheck{Name: result.Check, Evidence: result.Evidence}
			if result.Next != r.StatusHint {
				failed.Next = result.Next
			}
			k.Failed = append(k.Failed, failed)
		case Unknown, NotRun:
			k.Unchecked = append(k.Unchecked, result.Check)
		}
	}
	return k
}

// AddStatus adds the verdict of status as the first check. next is "" if another check has the hint.
func (r *Report) AddStatus(state, message, next string) {
	status := Result{Check: "Status", State: Failed, Evidence: state + ": " + message, Next: next}
	switch state {
	case topology.StateHealthy:
		status.State = OK
		status.Next = ""
	case topology.StateUnknown:
		status.State = Unknown
	}
	r.Results = slices.Insert(r.Results, 0, status)
}
