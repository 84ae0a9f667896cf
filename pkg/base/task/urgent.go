package task

import "context"

// UrgentFlag is the name of the hidden flag that passes the mark to a command on a node.
const UrgentFlag = "urgent"

type key struct{}

// UrgentIf returns a context with the mark if the cluster is down, and otherwise ctx.
func UrgentIf(ctx context.Context, down bool) context.Context {
	if !down {
		return ctx
	}
	return context.WithValue(ctx, key{}, true)
}

// IsUrgent reports whether ctx has the mark.
func IsUrgent(ctx context.Context) bool { return ctx.Value(key{}) != nil }

// UrgentArguments returns the flag if ctx has the mark.
func UrgentArguments(ctx context.Context) []string {
	if !IsUrgent(ctx) {
		return nil
	}
	return []string{"--" + UrgentFlag}
}
