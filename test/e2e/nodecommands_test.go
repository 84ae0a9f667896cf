package e2e

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
)

// answer is the expected exit code of a command, and a text in its output.
type answer struct {
	code int
	has  string
}

// nodeCommand is a command line below "node", with its answers on a host that only runs etcd, on one that only
// runs an API server, and on one that runs both. RUN is a completed restore, URL the client URL of etcd, and
// snap.db a snapshot.
type nodeCommand struct {
	line            string
	etcd, api, both answer
}

func everywhere(line string, a answer) nodeCommand { return nodeCommand{line, a, a, a} }

// whileServing returns all commands below "node" for TestRoles. None of them changes the cluster.
func whileServing() []nodeCommand {
	var (
		noEtcd   = answer{6, "it runs no etcd"}
		onlyEtcd = answer{6, "it only runs etcd"}
		asks     = answer{2, "--yes"}
		external = answer{6, "has an external etcd"}
	)
	return []nodeCommand{
		everywhere("status", answer{0, "HEALTHY: "}),
		{"role", answer{0, `{"etcd":true,"apiServer":false}`}, answer{0, `{"etcd":false,"apiServer":true}`}, answer{0, `{"etcd":true,"apiServer":true}`}},
		everywhere("check --wait 2m", answer{0, ""}),
		everywhere("save snap.db", answer{0, "snap.db"}),
		{"save stopped.db --from data-dir", answer{6, "--from live"}, noEtcd, answer{6, "--from live"}},
		{"save old.db --old-data-of RUN", answer{0, "old.db"}, answer{6, "has no old data"}, answer{0, "old.db"}},
		{"plan snap.db", answer{0, "On this node, member"}, noEtcd, answer{0, "On this node, member"}},
		{"run snap.db", asks, noEtcd, asks},
		everywhere("runs", answer{0, "complete"}),
		everywhere("runs RUN", answer{0, "complete"}),
		everywhere("follow RUN", answer{0, `{"state":`}),
		everywhere("resume", answer{2, "node runs"}),
		everywhere("rollback", answer{2, "node runs"}),
		everywhere("rollback RUN", answer{6, "--to-old-data"}),
		{"rollback RUN --to-old-data", asks, answer{6, "has no old data"}, asks},
		everywhere("tell abort RUN", answer{6, ""}),
		{"rejoin --endpoints URL", answer{6, "no other member is known"}, noEtcd, answer{6, "already a serving member"}},
		{"rebuild snap.db --pki /etc/kubernetes/pki --dry-run", external, external, answer{6, "it already has"}},
		everywhere("join", answer{6, "it already has"}),
		{"invite", onlyEtcd, answer{0, `"--token"`}, answer{0, `"--token"`}},
		{"pki", onlyEtcd, answer{0, `"files"`}, answer{0, `"files"`}},
		everywhere("fix-paths", answer{0, "nothing to fix"}),
		everywhere("prune RUN", answer{0, ""}),
		everywhere("archiver --needs /etc/hosts", answer{0, "etcdctl-snapshot-x"}),
		everywhere("archiver --remove", answer{0, "0"}),
		everywhere("save --lend one", answer{0, "one.db"}),
		everywhere("send /var/lib/etcd-restore/uploads/*one.db", answer{0, ""}),
		everywhere("drop one", answer{0, ""}),
		everywhere("receive --size 0 --sha256 e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855", answer{0, ""}),
		everywhere("agent-pod sweep", answer{0, ""}),
		everywhere("peer-port URL", answer{0, ""}),
		everywhere("sweep --check", answer{0, ""}),
		everywhere("sweep", answer{0, ""}),
		everywhere("leave --name version -- version", answer{0, "version"}),
	}
}

// whileStopped returns the commands for TestRoles that a user runs while etcd is stopped.
func whileStopped() []nodeCommand {
	return []nodeCommand{
		{"status", answer{0, "DOWN: "}, answer{0, "on the hosts of etcd"}, answer{0, "DOWN: "}},
		everywhere("check", answer{4, "failed"}),
		{"save salvaged.db", answer{0, "SALVAGE"}, answer{6, "save salvaged.db --ssh root@"}, answer{0, "SALVAGE"}},
	}
}

// inPods are the commands that only run in the pods of this program, and so never on a host of etcd.
// TestTopologies runs them on nodes with and without etcd.
func inPods() []string { return []string{"install", "agent-pod leave", "agent-pod run"} }

// TestEveryNodeCommand checks that TestRoles runs every command below "node". It needs no cluster.
func TestEveryNodeCommand(t *testing.T) {
	t.Parallel()
	group, _, err := etcdrestore.NewRoot(etcdrestore.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard}).Find([]string{"node"})
	if err != nil {
		t.Fatal(err)
	}
	lines := inPods()
	for _, c := range slices.Concat(whileServing(), whileStopped()) {
		lines = append(lines, c.line)
	}
	tried := map[*cobra.Command]bool{}
	for _, line := range lines {
		c, _, err := group.Find(strings.Fields(line))
		if err != nil || c.HasSubCommands() {
			t.Errorf("node %s is not a command: %v", line, err)
		}
		tried[c] = true
	}
	for todo := slices.Clone(group.Commands()); len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		if c := todo[0]; !c.HasSubCommands() && !tried[c] {
			t.Errorf("add %q to whileServing, with its answer on each kind of host", c.CommandPath())
		}
	}
}
