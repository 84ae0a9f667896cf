package etcdrestore

import (
	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
)

// showKeyFlags shows the flags for the keys of an archive in the help of the commands that can open one.
func showKeyFlags(root *cobra.Command) {
	archivecmd.ShowKeyFlags(root,
		"status", "recover", "ready", "plan", "restore", "rebuild", "ls", "get", "diff", "log", "undo", "check-encryption", "node plan", "node restore", "node rebuild",
		"archive install", "archive status", "archive drill", "archive keep-pki", "archive get-pki", "archive copy", "archive prune", "archive repair")
}

// servePipes lets all commands that take a snapshot read it from standard input or a pipe.
func servePipes(root *cobra.Command, fetcher *archivecmd.Fetcher) {
	fetcher.ServePipes(root, archivecmd.AsSnapshotOrPlan, "plan", "restore", "node plan", "node restore")
	fetcher.ServePipes(root, archivecmd.AsSnapshot,
		"status", "recover", "ready", "rebuild", "ls", "get", "diff", "undo", "check-encryption", "node rebuild", "archive drill")
}
