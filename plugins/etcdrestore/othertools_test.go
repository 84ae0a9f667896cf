package etcdrestore

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// TestFirstAttempts checks that typical first attempts, from other tools or with mistakes, lead to a
// command that works when it is pasted.
func TestFirstAttempts(t *testing.T) {
	t.Setenv("KUBECTL_PATH", "kubectl") // set by kubectl
	for line, want := range map[string]string{
		"apply x.db --ssh root@cp1":    "restore x.db --ssh root@cp1",
		"apply":                        "restore --help",
		"apply x.db --data-dir /new":   "restore --help", // this flag does not exist
		"apply x.db --token secret":    "restore --help", // the token is not repeated
		"--ssh cp1 apply x.db --yes":   "restore --ssh cp1 x.db --yes",
		"dump 'x y.db'":                "save 'x y.db'",
		"snapshot":                     "save",
		"bakup x.db":                   "save x.db",
		"backup list":                  "to list the backups: kubectl etcd-restore archive status",
		"backup create x":              "see kubectl etcd-restore save --help",
		"backups":                      "archive status",
		"archive list":                 "archive status",
		"archive ls backup":            "archive status backup",
		"restore create x":             "see kubectl etcd-restore restore --help",
		"snapshot status x.db":         "ls x.db",
		"list x.db":                    "ls x.db",
		"describe x.db":                "ls x.db",
		"describe x.db deploy/a -n b":  "get x.db deploy/a -n b",
		"history":                      "report",
		"doctor":                       "status",
		"health --ssh cp1 --ssh cp2":   "status --ssh cp1 --ssh cp2",
		"endpoint status":              "status",
		"members":                      "status",
		"member list":                  "status",
		"replace cp3 --ssh cp1,cp3":    "rejoin cp3 --ssh cp1,cp3",
		"verify":                       "check",
		"verify x.db":                  "etcdctl-snapshot-x verify x.db",
		"salvage /mnt/a --ssh cp1":     "etcdctl-snapshot-x salvage /mnt/a",
		"statsu --context a":           "status --context a",
		"stat":                         "status",
		"--ssh cp1":                    "status --ssh cp1",
		"--ssh-sudo --ssh cp1 status":  "status --ssh-sudo --ssh cp1",
		"node restor x.db":             "node restore x.db",
		"restor x.db":                  "restore x.db",
		"run x.db --yes":               "restore x.db --yes",
		"node run x.db":                "node restore x.db",
		"restore get":                  "see kubectl etcd-restore restore --help",
		"node health":                  "node status",
		"node undo x.db pods/a":        "undo x.db pods/a",
		"member remove 12":             "kubectl -n kube-system exec etcd-NODE -- etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/peer.crt --key /etc/kubernetes/pki/etcd/peer.key member remove 12",
		"hosts cp1 cp2":                "to remember hosts: kubectl etcd-restore hosts --ssh cp1,cp2",
		"hosts set cp1":                "to remember hosts: kubectl etcd-restore hosts --ssh cp1",
		"hosts set":                    "to remember hosts: kubectl etcd-restore hosts --ssh [USER@]HOST",
		"hosts forget":                 "to forget hosts: kubectl etcd-restore hosts --forget",
		"explode":                      "see kubectl etcd-restore --help",
		"status --shh cp1":             "did you mean --ssh? See kubectl etcd-restore status --help",
		"save --exclude-nod cp1":       "see kubectl etcd-restore save --help",
		"plan x.db --excludenode cp1":  "did you mean --exclude-node? See kubectl etcd-restore plan --help",
		"status --ssh cp1,cp1":         "see kubectl etcd-restore status --help", // the same host twice
		"status --ssh root@-x":         "give [USER@]HOST, or a name from the ssh configuration",
		"status --kubeconfig /no/such": "check the path: ls -l /no",
	} {
		args := words(line)
		var text bytes.Buffer
		code := Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &text, ErrOut: &text}, args)
		_, hint, _ := strings.Cut(text.String(), "\nhint: ")
		hint, source, _ := strings.Cut(hint, "\n# ")
		if strings.Contains(source, "#install") != strings.HasPrefix(want, "etcdctl-snapshot-x ") {
			t.Errorf("%s: where to get the program: %q", line, source)
		}
		command, suggested := strings.CutPrefix(strings.TrimSpace(hint), "did you mean: ")
		ours, here := strings.CutPrefix(command, cli.Plugin+" ")
		if suggested && here {
			command = ours
			root := NewRoot(cli.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard})
			if err := otherTools().Redirect(root, words(ours)); err != nil {
				t.Errorf("%s: it suggests %s: %v", line, ours, err)
			}
		}
		if code != 2 || command != want {
			t.Errorf("%s: exit code %d: %s", line, code, &text)
		}
	}
}

// TestAliases checks that an alias ends like its command.
func TestAliases(t *testing.T) {
	t.Chdir(t.TempDir())
	enter := func(line string) string {
		var text bytes.Buffer
		code := Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &text, ErrOut: &text}, words(line))
		return fmt.Sprint(code, " ", &text)
	}
	for alias, name := range map[string]string{"snapshot restore": "restore", "backup": "save", "snapshot save": "save"} {
		for _, line := range []string{"%s --help", "%s x.db", "-o json %s x.db", "%s x.db --no-such-flag", "help %s", "__complete %s --", "__complete %s x"} {
			if strings.HasPrefix(alias, "snapshot") && !strings.HasPrefix(line, "%s") && !strings.HasPrefix(line, "-o") {
				continue
			}
			got := enter(fmt.Sprintf(line, alias))
			if want := enter(fmt.Sprintf(line, name)); got != want {
				t.Errorf("%s as %q:\n%s\nwant\n%s", alias, line, got, want)
			}
		}
	}
}

// words splits a line like a shell, as far as these tests need it.
func words(line string) (all []string) {
	for i, part := range strings.Split(line, "'") {
		if i%2 == 1 {
			all = append(all, part)
			continue
		}
		all = append(all, strings.Fields(part)...)
	}
	return all
}

// TestFirstCommands checks that the help begins with the commands that every user needs.
func TestFirstCommands(t *testing.T) {
	t.Parallel()
	var text bytes.Buffer
	Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &text, ErrOut: &text}, []string{"--help"})
	var listed []string
	for _, m := range regexp.MustCompile(`(?m)^  ([a-z-]+)  +[A-Z]`).FindAllStringSubmatch(text.String(), -1) {
		listed = append(listed, m[1])
	}
	if got := strings.Join(listed, " "); !regexp.MustCompile(`^save restore .*archive .*recover undo status plan `).MatchString(got) {
		t.Errorf("the order is: %s", got)
	}
}
