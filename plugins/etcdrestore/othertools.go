package etcdrestore

import (
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// otherTools returns commands that users know from etcdctl, velero, talosctl and other tools. Each has the similar
// commands to suggest instead, usually of this program.
func otherTools() command.Instead {
	inPod := func(args string) string { return "kubectl -n kube-system exec etcd-NODE -- " + kubeadm.Etcdctl(args) }
	suggestions := command.Instead{"verify": {"etcdctl-snapshot-x verify", "check"}, "describe": {"get", "ls"}}
	for command, similar := range map[string][]string{
		"status": {
			"", "doctor", "diagnose", "health", "healthcheck", "info", "top", "nodes", "get-members",
			"members", "member", "member list", "endpoint", "endpoint health", "endpoint status",
		},
		"save":     {"backup", "create", "dump", "export", "snapshot", "snapshot save", "snapshot create"},
		"plan":     {"dry-run", "preview", "simulate"},
		"restore":  {"apply", "run", "snapshot restore"},
		"resume":   {"continue", "retry"},
		"rollback": {"abort", "cancel", "revert"},
		"report":   {"history", "runs"},
		"rejoin":   {"replace", "join", "add", "member add"},
		"cleanup":  {"clean", "clear"},
		"hosts":    {"config", "login", "remember"},
		"ls":       {"list", "show", "inspect", "contents", "snapshot list", "snapshot status"},
		"diff":     {"compare"},
		"log":      {"logs", "audit", "events", "blame"},
		"undo":     {"undelete"},

		"archive status": {"backups", "snapshots", "archives", "archive list", "archive ls", "archive get", "archive show"},

		"etcdctl-snapshot-x salvage":  {"salvage"},
		"etcdctl-snapshot-x hashkv":   {"hashkv"},
		"etcdctl-snapshot-x revision": {"revision"},

		inPod("defrag"):        {"defrag", "defragment"},
		inPod("compact"):       {"compact", "compaction"},
		inPod("alarm"):         {"alarm"},
		inPod("member remove"): {"member remove"},
	} {
		for _, s := range similar {
			suggestions[s] = []string{command}
		}
	}

	return suggestions
}

// addAliases lets "backup" stand for save, and guards the two names that Velero has, too.
func addAliases(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "save":
			cmd.Aliases = append(cmd.Aliases, "backup")
			cmd.Args = cobra.MatchAll(refuseSubcommand, cmd.Args)
		case "restore":
			cmd.Args = cobra.MatchAll(refuseSubcommand, cmd.Args)
		}
	}
}

// refuseSubcommand keeps a command of Velero, such as "backup get", from saving a snapshot under the name "get".
func refuseSubcommand(cmd *cobra.Command, args []string) error {
	verbs := []string{"create", "delete", "describe", "download", "get", "list", "logs", "ls", "status"}
	likeVelero := cmd.CalledAs() == "backup" || cmd.CalledAs() == "restore"
	if !likeVelero || len(args) == 0 || !slices.Contains(verbs, args[0]) {
		return nil
	}
	if _, err := os.Stat(args[0]); err == nil {
		return nil
	}
	err := fmt.Errorf("%s takes a file, and has no subcommand %q", cmd.CalledAs(), args[0])
	if cmd.CalledAs() == "backup" && slices.Contains([]string{"get", "list", "ls", "status"}, args[0]) {
		return exitcode.Usage(output.WithHint(err, "to list the backups: %s", hint.Plugin("archive status")))
	}
	return exitcode.Usage(output.WithHint(err, "see %s --help", cmd.CommandPath()))
}
