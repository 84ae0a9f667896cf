package cli

import (
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
)

// Modes returns the values of --data-dir-mode.
func Modes() []string {
	return []string{string(noderun.ModeManifest), string(noderun.ModeSwap)}
}

// Stdin is the argument for standard input. A command only gets it for a plan, because a snapshot is replaced by a file.
const Stdin = "-"

// Tails returns the values of --tail.
func Tails() []string { return []string{string(salvage.TailInclude), string(salvage.TailCommitted)} }

// RunArgument returns the only argument, or "".
func RunArgument(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}
