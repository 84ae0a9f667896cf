//go:build e2e

package e2e

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/kit"
)

// Every command below "node" runs on a host that only runs etcd, on one that only runs an API server, and on one
// that runs both. It works, or prints one error with a hint that works.
func TestRoles(t *testing.T) {
	for name, o := range map[string]lab.Options{
		"together": {},
		"apart":    {EtcdHosts: 1},
	} {
		t.Run(name, func(t *testing.T) {
			p := setUpPlane(t, o)
			p.save(t)
			p.planTogether(t)
			p.must(t, p.all, "run", fromCP1, "--yes")
			var checked struct{ Run string }
			kit.Must(t, json.Unmarshal([]byte(p.must(t, p.all, "check", "--wait", "2m", "-o", "json").Stdout), &checked))
			p.work.Must(t, "cp", fromCP1, "snap.db") // for hints that name the file
			values := strings.NewReplacer("RUN", checked.Run, "URL", p.members[0].ClientURL(t))
			p.tryAll(t, whileServing(), values)
			p.requireRestored(t)
			if o.EtcdHosts > 0 {
				t.Run("the certificates of the control-plane node have expired", p.testExpiredClient)
			}

			p.members[0].Kubelet(t, "stop")
			p.members[0].Shell(t, `crictl stop $(crictl ps -q --name '^etcd$')`)
			p.tryAll(t, whileStopped(), values)
		})
	}
}

// planTogether makes several plans simultaneously. The processes of one command must not change the role that
// another one finds.
func (p *plane) planTogether(t *testing.T) {
	t.Helper()
	var all []*lab.Process
	for range 3 {
		all = append(all, p.start(t, p.all, "plan", fromCP1))
	}
	for _, plan := range all {
		requireCode(t, done, plan.Wait(t))
	}
}

// tryAll runs the commands on all hosts.
func (p *plane) tryAll(t *testing.T, commands []nodeCommand, values *strings.Replacer) {
	t.Helper()
	for _, c := range commands {
		for _, n := range p.all {
			want := c.api
			switch {
			case len(p.all) == 1:
				want = c.both
			case n == p.members[0]:
				want = c.etcd
			}
			t.Run(c.line+" on "+n.Name, func(t *testing.T) {
				r := n.Run(t, "sh", "-c", "cd /root && "+plugin+" node "+values.Replace(c.line))
				if text := strings.Join(strings.Fields(r.Stdout+r.Stderr), " "); r.Code != want.code || !strings.Contains(text, want.has) {
					t.Errorf("ended with %d, want %d and %q\n%.500q\n%s", r.Code, want.code, want.has, r.Stdout, r.Stderr)
				}
				if r.Code != done && r.Code != needsPerson {
					p.followHint(t, n, r.Stderr)
				}
			})
		}
	}
}

var (
	errorLine   = regexp.MustCompile(`(?m)^error: `)
	ownCommand  = regexp.MustCompile(`kubectl[ -]etcd[-_]restore ([^;,\n]*(?:,\S[^;,\n]*)*)`)
	placeholder = regexp.MustCompile(`\b[A-Z]{3,}\b`)
)

// followHint checks that a command has printed one error with a hint, and runs the commands of this program in the
// hint. They must succeed, or stop at their confirmation. Commands for the whole cluster run on the workstation.
func (p *plane) followHint(t *testing.T, n *lab.Node, stderr string) {
	t.Helper()
	t.Logf("%s", stderr[max(0, strings.Index(stderr, "error: ")):])
	_, hint, found := strings.Cut(stderr, "\nhint: ")
	if !found || len(errorLine.FindAllString(stderr, -1)) != 1 {
		t.Fatal("want one error with a hint")
	}
	for _, match := range ownCommand.FindAllStringSubmatch(hint, -1) {
		line := plugin + " " + match[1]
		var r lab.Result
		switch {
		case placeholder.MatchString(line):
			continue
		case strings.HasPrefix(match[1], "node "):
			r = n.Run(t, "sh", "-c", "cd /root && "+line)
		default: // like a user who has stored the hosts
			r = p.work.Run(t, "env", "ETCD_RESTORE_SSH_CONFIG=ssh_config", "ETCD_RESTORE_SSH="+p.members[0].Name, "sh", "-c", line)
		}
		if r.Code != done && (r.Code != usage || !strings.Contains(r.Stderr, "--yes")) {
			t.Errorf("%s ended with %d\n%s%s", line, r.Code, r.Stdout, r.Stderr)
		}
	}
}

// testExpiredClient lets the certificates of a node without etcd expire. Only the host of etcd can renew the one for
// etcd. The test follows the steps of node status.
func (p *plane) testExpiredClient(t *testing.T) {
	host, n := p.members[0], p.node
	const client = pki + "/apiserver-etcd-client"
	n.Write(t, client+".crt", aged(t, host, "etcd/ca", n.Read(t, client+".crt")), 0o644)
	n.Write(t, pki+"/apiserver.crt", aged(t, n, "ca", n.Read(t, pki+"/apiserver.crt")), 0o644)
	for _, name := range []string{"admin", "controller-manager", "scheduler"} {
		file := "/etc/kubernetes/" + name + ".conf"
		n.Write(t, file, agedConfig(t, n, n.Read(t, file)), 0o600)
	}
	if r := p.start(t, p.all, "status").Wait(t); !strings.Contains(r.Stdout, "DEGRADED: ") || !strings.Contains(r.Stdout, "kubeadm certs renew apiserver-etcd-client") {
		t.Errorf("%s%s", r.Stdout, r.Stderr)
	}
	now, err := status(t.Context(), n)
	kit.Must(t, err)
	t.Logf("%s\n%s", now.Verdict.Message, strings.Join(now.Verdict.Next, "\n"))
	for _, command := range now.Verdict.Next {
		switch {
		case strings.HasSuffix(command, "renew apiserver-etcd-client"): // as the note before it describes
			host.Shell(t, command)
			n.Write(t, client+".crt", host.Read(t, client+".crt"), 0o644)
			n.Write(t, client+".key", host.Read(t, client+".key"), 0o600)
		default:
			n.Shell(t, command)
		}
	}
	p.checked(t, n, done, "--wait", "3m")
}
