//go:build e2e

package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestRecover repairs each disaster with one command.
func TestRecover(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3, Systemd: true})
	r := &reader{scene: s, work: s.Workstation(t, programs()), off: map[string]bool{}}
	command := "kubectl etcd-restore recover " + strings.Join(r.work.SSH(), " ")
	cp2, cp3 := s.Node(2), s.Node(3)
	disaster := func(name, value string, do func(*testing.T)) {
		step(t, name, func(t *testing.T) {
			kit.Must(t, s.objects.Set(t.Context(), "kept", name))
			s.node.Must(t, lab.Etcdctl("get", "any")...) // the first member has applied that write
			do(t)
			r.requireValue(t, value)
		})
	}
	disaster("member", "member", func(t *testing.T) {
		r.work.Must(t, append([]string{plugin, "save", "cp2:/root/night.db"}, r.work.SSH()...)...)
		cp3.SpoilData(t)
		requireRecovered(t, r.work.Shell(t, command+" --yes"))
	})
	disaster("interrupted", "interrupted", func(t *testing.T) {
		cp2.SpoilData(t)
		cp3.SpoilData(t)
		awaitStatus(t, r.work, r.work.SSH(), "quorum lost")
		accepted := command + " --yes --accept unproven"
		p := r.work.Start(t, strings.Fields(accepted)...)
		p.Until(t, "stop/containers")
		p.Kill()
		other := r.work.Run(t, "bash", "-c", "XDG_CACHE_HOME=$PWD/other "+accepted)
		requireCode(t, refused, other)
		requireText(t, other.Stderr, "--accept other-run")
		requireRecovered(t, r.work.Shell(t, accepted))
	})
	disaster("rebooted", "rebooted", func(t *testing.T) { // the survivor locks its data, and does not answer
		r.powerOff(t, s.node)
		cp2.SpoilData(t)
		cp3.SpoilData(t)
		requireText(t, r.recover(t, command).Stdout, "power on")
		r.powerOn(t, s.node.Name)
		awaitStatus(t, r.work, r.work.SSH(), "crictl stop")
		requireRecovered(t, r.recover(t, command))
	})
	disaster("backup", "member", func(t *testing.T) {
		for _, n := range s.Nodes() {
			n.SpoilData(t)
			n.Shell(t, "rm -rf /var/lib/etcd*-old-*")
		}
		requireText(t, r.recover(t, command).Stderr, "recover SNAPSHOT")
		requireRecovered(t, r.recover(t, command+" cp2:/root/night.db"))
	})
}

var withConsent = regexp.MustCompile(`kubectl.etcd.restore recover .* --accept \S+`)

// recover runs a command line of recover. If that names risks, it runs the printed command that accepts them.
func (r *reader) recover(t *testing.T, command string) (result lab.Result) {
	t.Helper()
	for command += " --yes"; command != ""; command = withConsent.FindString(result.Stderr) {
		result = r.work.Run(t, "bash", "-c", r.keys+command)
		if t.Logf("$ %s\n%s%s", command, result.Stderr, result.Stdout); result.Code != refused {
			break
		}
	}
	return result
}

func requireRecovered(t *testing.T, result lab.Result) {
	t.Helper()
	t.Log(result.Stderr, result.Stdout)
	requireCode(t, done, result)
	requireText(t, result.Stdout, "Recovered: ")
	requireEqual(t, "at most ten lines", true, strings.Count(result.Stdout, "\n") <= 10)
}
