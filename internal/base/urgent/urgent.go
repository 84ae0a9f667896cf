// Package urgent marks work that an outage waits for. Such work does not lower its priority.
package urgent

import "context"

// Flag is the name of the hidden flag that passes the mark to a command on a node.
const Flag = "urgent"

type key struct{}

// If returns a context with the mark if the cluster is down, and otherwise ctx.
func If(ctx context.Context, down bool) context.Context {
	if !down {
		return ctx
	}
	return context.WithValue(ctx, key{}, true)
}

// Is reports whether ctx has the mark.
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }

// Arguments returns the flag if ctx has the mark.
func Arguments(ctx context.Context) []string {
	if !Is(ctx) {
		return nil
	}
	return []string{"--" + Flag}
}
