package etcdrestore

import (
	"github.com/etcd-restore/etcd-restore/pkg/kubeadm"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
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
		"save":     {"backup", "backup create", "create", "dump", "export", "snapshot", "snapshot save", "snapshot create"},
		"plan":     {"dry-run", "preview", "simulate"},
		"run":      {"restore", "restore create", "apply", "snapshot restore"},
		"resume":   {"continue", "retry"},
		"rollback": {"abort", "cancel", "revert"},
		"report":   {"history", "runs"},
		"rejoin":   {"replace", "join", "add", "member add"},
		"cleanup":  {"clean", "clear"},
		"hosts":    {"config", "login", "remember"},
		"ls":       {"list", "show", "inspect", "contents", "backup list", "snapshot list", "snapshot status"},
		"diff":     {"compare"},
		"log":      {"logs", "audit", "events", "blame"},
		"undo":     {"undelete"},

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
