package proof

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"

// StatusResult returns the verdict of status as the result of a check.
func StatusResult(state, message, next string) Result {
	r := Result{Check: "Status", State: Failed, Evidence: state + ": " + message, Next: next}
	switch state {
	case topology.StateHealthy:
		r.State = OK
		r.Next = ""
	case topology.StateUnknown:
		r.State = Unknown
	}
	return r
}
