//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// layout is a cluster with one member of etcd, an S3 store, and the users who enter the lines of the table.
type layout struct {
	*lab.Lab
	data   layoutData
	hosts  []*lab.Node
	member *lab.Node // the host of etcd
	store  *etcdtest.S3
	users  []*user
}

// newLayout takes the snapshot snap.db and copies it to all hosts. The last host runs etcd.
func newLayout(t *testing.T, cluster *lab.Lab, data layoutData, hosts []*lab.Node) *layout {
	t.Helper()
	l := &layout{Lab: cluster, data: data, hosts: hosts, member: hosts[len(hosts)-1], store: etcdtest.StartS3At(t, cluster.Address(t, 1), nil)}
	kit.Must(t, os.Mkdir(filepath.Join(l.store.Dir, "backups"), 0o700))
	for _, n := range hosts {
		n.Shell(t, "rm -rf /root/*.db /root/pki") // of an earlier test, with E2E_REUSE
		kit.Must(t, os.CopyFS(n.Disk("/root/pki"), os.DirFS(l.Node(1).Disk(pki))))
	}
	data.saveWith(t, func() { l.member.Snapshot(t, snapshot) })
	for _, n := range hosts[:len(hosts)-1] {
		l.member.CopyTo(t, snapshot, n.Disk(snapshot))
	}
	return l
}

func (l *layout) stopEtcd(t *testing.T) {
	t.Helper()
	if l.Units() {
		l.member.Must(t, "systemctl", "stop", "etcd")
		return
	}
	// A kubelet that starts beside an API server without etcd waits minutes for its answers, before it starts the pods.
	l.member.Shell(t, `systemctl stop kubelet; crictl ps -q --name '^(etcd|kube-(apiserver|scheduler|controller-manager))$' | xargs -r crictl stop`)
}

// startEtcd starts etcd if it is stopped, and waits until the host is healthy.
func (l *layout) startEtcd(t *testing.T) {
	t.Helper()
	service := "kubelet"
	if l.Units() {
		service = "etcd"
	}
	l.member.Must(t, "systemctl", "start", service)
	l.member.Must(t, node("check", "--wait", "4m")...)
}

// state describes everything that a dry run could change: the files that start the control plane, the data
// directories, the runs, the process of etcd, the archivers and the store.
func (l *layout) state(t *testing.T) (state []string) {
	t.Helper()
	for _, n := range l.hosts {
		state = append(state, n.Shell(t, `shopt -s nullglob
			find /etc/kubernetes /etc/systemd/system /etc/etcd.en[v] -type f -exec sha256sum {} + | sort
			printf '%s\n' /var/lib/etcd* /var/lib/etcd/* /var/lib/etcd-restore/2* | grep -vx /var/lib/etcd-restore
			pgrep -x etcd || true`))
	}
	keys := l.member.Must(t, lab.EtcdctlAt([]string{l.member.ClientURL(t)}, "get", "--prefix", "--keys-only", "/")...)
	state = append(state, regexp.MustCompile(`(?m)^/registry/(daemonsets|secrets|configmaps)/.*`).FindAllString(keys, -1)...)
	stored, err := filepath.Glob(filepath.Join(l.store.Dir, "backups", "*"))
	kit.Must(t, err)
	return append(state, stored...)
}

// user enters commands at one place: on a host, or else on the workstation.
type user struct {
	*layout
	place    place
	work     *lab.Workstation
	node     *lab.Node       // nil for a user at the workstation
	flags    string          // with which the workstation connects to the hosts
	followed map[string]bool // commands that have worked in this part of the table
}

// workstation adds a user who connects to these hosts over ssh.
func (l *layout) workstation(t *testing.T, p place, hosts ...*lab.Node) {
	t.Helper()
	if u := l.addUser(t, p); len(hosts) > 0 {
		u.flags = " --ssh " + logins(hosts)
	}
}

// host adds a user who has a shell on a host, and a workstation that has stored all hosts.
func (l *layout) host(t *testing.T, p place, n *lab.Node) {
	t.Helper()
	u := l.addUser(t, p)
	u.node = n
	requireCode(t, done, u.shell(t, nil, "kubectl etcd-restore hosts --ssh "+logins(l.hosts)))
}

func logins(hosts []*lab.Node) string {
	var all []string
	for _, n := range hosts {
		all = append(all, "root@"+n.Name)
	}
	return strings.Join(all, ",")
}

func (l *layout) addUser(t *testing.T, p place) *user {
	t.Helper()
	tools := programs()
	tools["etcd"] = etcdtest.Binary(t, etcdtest.V37, "etcd")
	u := &user{layout: l, place: p, work: l.Workstation(t, tools), followed: map[string]bool{}}
	u.work.Copy(t, l.member, snapshot, "snap.db")
	kit.Must(t,
		os.CopyFS(u.work.Path("pki"), os.DirFS(l.Node(1).Disk(pki))),
		// ssh ignores $HOME, and suggested commands have to find the user's configuration without a flag.
		os.WriteFile(u.work.Path("bin/ssh"), []byte("#!/bin/sh\nexec /usr/bin/ssh -F \"$HOME/ssh_config\" \"$@\"\n"), 0o700),
	)
	if u.isPlain() {
		kit.Must(t, os.Remove(u.work.Path(".kube/config")))
	}
	l.users = append(l.users, u)
	return u
}

func (u *user) isPlain() bool { return u.place&(plain|plainHost) != 0 }

func (u *user) archiveURL() string { return fmt.Sprintf("s3://backups/%d", u.place) }

// credentials returns the shell commands that give access to the store.
func (u *user) credentials() string {
	return fmt.Sprintf("export AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_ENDPOINT_URL_S3=%s AWS_REGION=us-east-1\n",
		etcdtest.S3AccessKey, etcdtest.S3SecretKey, u.store.URL)
}

// profile lets the programs of the workstation find the kubeconfig and the key of the archive, if these exist.
const profile = `unset KUBECONFIG
[ ! -e archive-read.key ] || export ETCDCTL_ARCHIVE_KEY=archive-read.key
`

// shell runs a command line on a host, or on the workstation if n is nil.
func (u *user) shell(t *testing.T, n *lab.Node, line string) (r lab.Result) {
	t.Helper()
	where := "workstation"
	if n != nil {
		where, r = n.Name, n.Run(t, "bash", "-c", u.credentials()+"cd /root\n"+line)
	} else {
		// With its own /proc, the workstation does not take the processes of the lab's nodes for its own.
		r = u.work.Run(t, "unshare", "--mount-proc", "bash", "-c", u.credentials()+profile+line)
	}
	if document.MatchString(line) {
		t.Logf("%s$ %s\n%s(exit code %d)", where, line, r.Stderr, r.Code)
	} else {
		t.Logf("%s$ %s\n%s%s(exit code %d after %.1f s)", where, line, r.Stdout, r.Stderr, r.Code, r.Took.Seconds())
	}
	return r
}

// expand replaces the variables of the table in a text.
func (u *user) expand(t *testing.T, text string) string {
	t.Helper()
	run := ""
	if strings.Contains(text, "RUN") {
		var runs struct{ Items []struct{ DecisionID string } }
		kit.Must(t, json.Unmarshal([]byte(u.member.Must(t, node("runs", "-o", "json")...)), &runs))
		for _, r := range runs.Items {
			run = max(run, r.DecisionID) // an ID starts with its time
		}
	}
	return strings.NewReplacer("RUN", run, "ARCHIVE", u.archiveURL(), "MEMBER", u.member.Name, "ENDPOINT", u.member.ClientURL(t)).Replace(text)
}

var (
	document  = regexp.MustCompile(`restore (node (send|request pki|request invite|follow)|completion|help|version|log|ready)|--help$`) // commands that print a document instead of advice; testReady follows the advice of ready
	errorLine = regexp.MustCompile(`(?m)^error: `)
)

const program = "kubectl etcd-restore "

// connects reports whether a command line of the plugin connects to the hosts.
func connects(line string) bool {
	args, found := strings.CutPrefix(line, program)
	c, _, err := commandTree().Find(strings.Fields(args))
	return found && err == nil && c.Flags().Lookup("ssh") != nil && !strings.HasSuffix(line, "--help")
}

// try enters the line of a row, checks its answer and its effect, and runs the commands that it suggests.
func (u *user) try(t *testing.T, r row) {
	want, _ := r.answerAt(u.place)
	line := program + u.expand(t, r.line)
	if !r.noFlags && connects(line) {
		line += u.flags
	}
	if want.code == done && (r.effect == restores || r.effect == followsChange) {
		u.data.saveWith(t, func() {})
	}
	var state []string
	if r.isDryRun() {
		state = u.state(t)
	}

	got := u.shell(t, u.node, line)
	output := got.Stdout + got.Stderr
	if text := u.expand(t, want.has); got.Code != want.code || !strings.Contains(unwrapped(output), text) {
		t.Errorf("ended with %d, want %d and %q", got.Code, want.code, text)
	}
	if got.Code != done && (len(errorLine.FindAllString(got.Stderr, -1)) != 1 || !strings.Contains(output, "hint: ")) {
		t.Error("want one error, and a hint")
	}
	switch {
	case r.isDryRun():
		requireEqual(t, "the state after the dry run", state, u.state(t))
	case r.effect == archives && got.Code != done:
		u.archiveFromHost(t)
	case r.effect == restores && got.Code == done:
		u.data.requireRestored(t)
	case r.effect == returns && got.Code == done:
		u.data.requireChanged(t)
	}
	u.followed[line] = got.Code == done
	if !document.MatchString(line) {
		u.followAll(t, line, output)
	}
}

// archiveFromHost writes the archive in the way that an etcd without Kubernetes has.
func (u *user) archiveFromHost(t *testing.T) {
	t.Helper()
	key, err := os.ReadFile(u.work.Path("archive-write.key"))
	kit.Must(t, err)
	u.member.Write(t, "/root/archive-write.key", key, 0o600)
	flags := strings.Join(lab.Etcdctl()[1:], " ")
	requireCode(t, done, u.shell(t, u.member, snapshotx+" archive "+u.archiveURL()+" --once --archive-key archive-write.key "+flags))
}
