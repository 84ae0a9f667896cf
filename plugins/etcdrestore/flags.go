package etcdrestore

import (
	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/archiveinput"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// keepOldFlags lets the released names of renamed flags work. run has two of these timeouts, and its --timeout was the first.
func keepOldFlags(root *cobra.Command) {
	command.OldName(root, "timeout", "watch-timeout", "serve-timeout", "node-timeout", "install-timeout")
	command.OldName(root, "from", "node", "source")
}

// showKeyFlags shows the flags for the keys of an archive in the help of the commands that can open one.
func showKeyFlags(root *cobra.Command) {
	archiveinput.ShowKeyFlags(root,
		"status", "ready", "plan", "run", "rebuild", "ls", "get", "diff", "log", "undo", "check-encryption", "node plan", "node run", "node rebuild",
		"archive install", "archive drill", "archive keep-pki", "archive get-pki", "archive copy", "archive prune", "archive repair")
}
