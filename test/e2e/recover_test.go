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
		kubelet := cp3.KubeletPID(t)
		requireRecovered(t, r.work.Shell(t, command+" --yes"))
		requireEqual(t, "the kubelet was restarted", true, cp3.KubeletPID(t) != kubelet)
	})
	disaster("hanging", "hanging", func(t *testing.T) {
		cp3.Must(t, "pkill", "-STOP", "-x", "etcd")
		defer cp3.Must(t, "pkill", "-CONT", "-x", "etcd")
		requireText(t, r.work.Must(t, plugin, "status", "-o", "json").Stdout, "gets no answer from etcd", "2 of 3 members healthy")
	})
	disaster("helper pods", "helper pods", func(t *testing.T) {
		cp2.Must(t, "sed", "-i", "/initial-corrupt-check\\|InitialCorruptCheck/d", lab.ManifestDir+"/etcd.yaml")
		cp2.ChangeValue(t, "/registry/leases/") // with a damaged Pod, its API server would give the kubelet no helper pod
		awaitStatus(t, r.work, nil, "the data of cp2 differ")
		requireRecovered(t, r.recover(t, "kubectl etcd-restore recover"))
	})
	firstManifest := cp2.Manifests(t)["etcd.yaml"]
	disaster("interrupted", "interrupted", func(t *testing.T) {
		cp2.SpoilData(t)
		cp3.SpoilData(t)
		awaitStatus(t, r.work, r.work.SSH(), "quorum lost")
		accepted := command + " --yes --accept unproven"
		p := r.work.Start(t, strings.Fields(accepted)...)
		p.Until(t, "stop: stopping")
		p.Kill()
		other := r.work.Run(t, "bash", "-c", "XDG_CACHE_HOME=$PWD/other "+accepted)
		requireCode(t, refused, other)
		requireText(t, other.Stderr, "--accept other-run")
		requireRecovered(t, r.work.Shell(t, accepted))
	})
	disaster("path", "path", func(t *testing.T) {
		cp2.EditManifest(t, "etcd.yaml", func(string) string { return firstManifest })
		requireBlocked(t, cp2)
		requireRecovered(t, r.work.Shell(t, command+" --yes"))
	})
	disaster("rebooted", "rebooted", func(t *testing.T) { // the survivor locks its data, and does not answer
		r.powerOff(t, s.node)
		cp2.SpoilData(t)
		cp3.SpoilData(t)
		requireText(t, r.recover(t, command).Stdout, "power on")
		r.powerOn(t, s.node.Name)
		awaitStatus(t, r.work, r.work.SSH(), "hanging")
		requireRecovered(t, r.recover(t, command))
	})
	disaster("kubeadm", "kubeadm", func(t *testing.T) {
		const copied = "/etc/kubernetes/tmp/kubeadm-backup-etcd-2026-01-01-10-00-00"
		s.node.Shell(t, `pkill -STOP -x etcd; mkdir -p "$1"; cp -a "$2" "$1"/etcd; pkill -CONT -x etcd`, copied, hostPath(t, s.node.Manifests(t)["etcd.yaml"]))
		defer s.node.Must(t, "rm", "-r", copied)
		for _, n := range s.Nodes() {
			n.SpoilData(t)
		}
		requireRecovered(t, r.recover(t, command))
	})
	disaster("backup", "member", func(t *testing.T) {
		for _, n := range s.Nodes() {
			n.SpoilData(t)
			n.Shell(t, "rm -rf /var/lib/etcd*-old-* /var/lib/etcd*-replaced-*")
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
