//go:build e2e

package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

const (
	programNames = `(?:sudo )?(?:kubectl|kubectl-etcd_restore|etcdctl|etcdctl-snapshot-x|kubeadm|ssh|systemctl|journalctl|crictl|export|ls|mv|cp|rm|df|du|fuser) `
	startKubelet = "systemctl start kubelet"
	otherwise    = "# if that does not help:"
)

var (
	// suggestion matches a command on a line of its own, or a command within a line, up to the next clause.
	suggestion = regexp.MustCompile(`(?m)^ *(` + programNames + `.*|` + otherwise + `)|(?:: |\x60|see |\S  +)(` + programNames + `[^;\n\x60]*)`)

	forCluster     = regexp.MustCompile(`^kubectl[ -]etcd[-_]restore `)
	forWorkstation = regexp.MustCompile(`^(kubectl|ssh|etcdctl-snapshot-x|export)\b`)
	needsNode      = regexp.MustCompile(`restore (node |recover --local)`)
	placeholder    = regexp.MustCompile(`\b[A-Z]{3,}\b`)
	anyLogins      = regexp.MustCompile(`(root@|\[USER@\])?HOST(,(root@)?HOST)*( \.\.\.)?`)
)

// followAll runs the commands that the output of an entered line suggests.
func (u *user) followAll(t *testing.T, entered, output string) {
	t.Helper()
	if u.isPlain() {
		output, _, _ = strings.Cut(output, "if a control-plane node still exists")
	}
	for _, match := range suggestion.FindAllStringSubmatch(output, -1) {
		switch command := match[1] + match[2]; {
		case command == otherwise:
			u.stopEtcd(t) // the commands before have started it
		case strings.HasPrefix(command, "kubeadm node: "): // a line from the log of an archiver
		case u.isPlain() && strings.HasSuffix(command, "--kubeconfig FILE"): // an alternative for users who have one
		case hasLostHosts(entered, command):
			t.Errorf("the suggested command has lost the flag --ssh: %s", command)
		case u.isPlain() && strings.HasPrefix(command, "kubectl ") && !forCluster.MatchString(command):
			t.Errorf("there is no Kubernetes, but the output suggests: %s", command)
		case !u.followed[command]:
			u.followed[command] = u.follow(t, command, output)
		}
	}
}

// hasLostHosts reports whether a suggested command needs the flag --ssh of the entered one, and lacks it. After hosts, the
// flag is stored, and undo suggests a file, for which it connects to no host.
func hasLostHosts(entered, command string) bool {
	needless := strings.HasPrefix(entered, program+"hosts ") || strings.HasPrefix(command, program+"undo ")
	return !needless && strings.Contains(entered, " --ssh ") && connects(command) && !strings.Contains(command, " --ssh ")
}

// follow runs a suggested command as printed, except that it fills in the placeholders, and that root needs no sudo. It
// reports whether the command has succeeded or has stopped at its confirmation, and fails the test otherwise.
func (u *user) follow(t *testing.T, command, output string) bool {
	t.Helper()
	line := anyLogins.ReplaceAllString(strings.TrimPrefix(command, "sudo "), logins(u.hosts))
	line = strings.NewReplacer("SNAPSHOT", "snap.db", " URL", " "+u.archiveURL(), "DIRECTORY", "directory").Replace(line)
	if placeholder.MatchString(line) {
		t.Errorf("the test has no value for a placeholder in: %s", command)
		return false
	}
	n := u.hostFor(line, output)
	if n == nil && (!forWorkstation.MatchString(line) || needsNode.MatchString(line)) { // it must not run on the machine of the test
		t.Errorf("the output does not name the host for: %s", command)
		return false
	}
	if strings.HasSuffix(line, "with a copy of old.db") {
		u.work.Copy(t, u.member, "/root/old.db", "old.db")
	}
	if strings.Contains(line, " save safe.db ") { // the plans of all snapshots suggest this name
		u.shell(t, n, "rm -f safe.db")
	}
	r := u.shell(t, n, line)
	if r.Code == refused && strings.Contains(r.Stderr, "hint: start it: "+startKubelet+"\n") { // stopEtcd has stopped it
		u.startEtcd(t)
		r = u.shell(t, n, line)
	}
	needsRisk := r.Code == refused && strings.Contains(r.Stderr, "--accept ")
	asks := r.Code == usage && strings.Contains(r.Stderr, "--yes") || needsRisk || strings.Contains(r.Stdout, "[y/N]")
	answersNo := strings.HasPrefix(line, program+"ready") && r.Code == stuck // the cluster is not prepared for a disaster
	if r.Code != done && !asks && !answersNo {
		t.Errorf("the suggested command ended with %d: %s", r.Code, line)
	}
	return r.Code == done || asks
}

// hostFor returns the host on which the user runs a suggested command, or nil for the workstation.
func (u *user) hostFor(line, output string) *lab.Node {
	for _, n := range u.hosts {
		if strings.HasSuffix(line, "# on "+n.Name) || !forWorkstation.MatchString(line) && strings.Contains(output, "error: "+n.Name+": ") {
			return n
		}
	}
	if strings.Contains(line, "# on your workstation") || forCluster.MatchString(line) && !needsNode.MatchString(line) {
		return nil
	}
	return u.node
}
