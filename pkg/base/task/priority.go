package task

import "context"

// LowerPriorityUnlessUrgent is like LowerPriority, but does nothing while the cluster is down.
func LowerPriorityUnlessUrgent(ctx context.Context) (end func()) {
	if IsUrgent(ctx) {
		return func() {}
	}
	return LowerPriority()
}
