//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const (
	acceptActions = " --yes --accept restart,reconfigure"
	swapEntry     = "/no-swapfile none swap sw 0 0\n"
	haltPlane     = `systemctl stop kubelet; crictl ps -q --name '^(etcd|kube-apiserver)$' | xargs -r crictl stop -t 0; `
)

// TestRecoverActs has the outages of one node that recover ends by itself, and those in which it must start nothing.
func TestRecoverActs(t *testing.T) {
	r := newActor(t, lab.Options{Systemd: true})
	r.informer.Close() // a restore by hand lets the revision go back
	n := r.node
	n.Shell(t, asInPackage)

	t.Run("files gone", func(t *testing.T) {
		n.Shell(t, "mv /var/lib/etcd /var/lib/moved")
		defer n.Shell(t, "mv -T /var/lib/moved /var/lib/etcd")
		requireText(t, previewOn(t, n, decision.Restart{Component: "etcd"}), "runs on files that are not in /var/lib/etcd")
		requireText(t, previewOn(t, n, decision.RestartKubelet{}), "runs on files that are not in /var/lib/etcd")
		n.Shell(t, haltPlane)
		requireText(t, previewOn(t, n, decision.StartKubelet{}), "would start without its data")
		r.act(t, acceptActions)
		requireInactive(t, n, "kubelet")
	})
	t.Run("masked", func(t *testing.T) {
		n.Must(t, "systemctl", "mask", "kubelet")
		defer n.Must(t, "systemctl", "unmask", "kubelet")
		result := r.act(t, acceptActions)
		requireCode(t, stuck, result)
		requireText(t, result.Stdout, "systemctl unmask kubelet")
		requireText(t, previewOn(t, n, decision.StartKubelet{}), "is masked")
	})
	t.Run("unfinished run", func(t *testing.T) {
		const run = "/var/lib/etcd-restore/20270101T000000Z-aaaaaa"
		n.Must(t, "mkdir", "-p", run)
		defer n.Must(t, "rmdir", run)
		requireText(t, previewOn(t, n, decision.StartKubelet{}), "20270101T000000Z-aaaaaa")
		r.act(t, acceptActions)
		requireInactive(t, n, "kubelet")
	})
	t.Run("runtime stopped and kubelet disabled", func(t *testing.T) {
		n.Shell(t, "systemctl disable kubelet; systemctl stop containerd")
		result := r.act(t, " --yes")
		requireCode(t, refused, result)
		requireText(t, result.Stderr, "start containerd.service (stopped since", "enable and start kubelet.service (stopped", "--accept restart,reconfigure")
		requireInactive(t, n, "containerd")

		result = r.act(t, acceptActions+" -o json")
		requireCode(t, done, result)
		requireText(t, result.Stdout, `"outcome": "recovered"`, `"action": "start runtime"`, `"result": "done"`)
		n.Must(t, "systemctl", "is-enabled", "kubelet")
	})
	t.Run("swap", func(t *testing.T) { // the nodes share the machine's swap, so this node only sees a device
		const hangsOnce = "#!/bin/sh\n[ -e /run/began ] || { touch /run/began; exec sleep infinity; }\n[ \"$1\" = /no-swapfile ] && umount /proc/swaps\n"
		n.Write(t, "/opt/bin/swapoff", []byte(hangsOnce), 0o755)
		n.Shell(t, `printf %s "$1" >>/etc/fstab
			printf 'Filename Type Size Used Priority\n/no-swapfile file 1024 0 -2\n' >/root/swaps; mount --bind /root/swaps /proc/swaps
			sed -i /failSwapOn/d /var/lib/kubelet/config.yaml; systemctl restart kubelet`, swapEntry)
		r.awaitDiagnosis(t, "turn off the swap")

		first := r.work.Start(t, strings.Fields(r.recoverCommand()+acceptActions)...)
		n.Shell(t, "timeout 120 sh -c 'until [ -e /run/began ]; do sleep 0.1; done'")
		first.Interrupt(t)
		t.Log(first.Wait(t))

		requireRecovered(t, r.act(t, acceptActions))
	})
	t.Run("through a helper pod", func(t *testing.T) { // the restart of the kubelet cuts the connection
		n.Shell(t, "hostname renamed; echo renamed >/etc/hostname")
		requireRecovered(t, r.work.Run(t, "bash", "-c", "kubectl etcd-restore recover"+acceptActions))
		requireEqual(t, "the host names", "cp1\ncp1", strings.TrimSpace(n.Shell(t, "hostname; cat /etc/hostname")))
	})
	t.Run("restored under the API server", func(t *testing.T) {
		n.Snapshot(t, snapshot)
		for i := range 100 {
			kit.Must(t, r.objects.Set(t.Context(), fmt.Sprint("later-", i), "new"))
		}
		n.Shell(t, `etcdutl snapshot restore "$1" --data-dir /var/lib/new --name cp1 --initial-cluster "cp1=$2" --initial-advertise-peer-urls "$2"
			systemctl stop kubelet; crictl stop -t 0 $(crictl ps -q --name '^etcd$')
			rm -r /var/lib/etcd; mv /var/lib/new /var/lib/etcd; systemctl start kubelet`, snapshot, "https://"+net.JoinHostPort(n.Address(t), "2380"))
		r.awaitDiagnosis(t, "restart kube-apiserver")
		result := r.act(t, " --yes --accept restart")
		requireRecovered(t, result)
		requireText(t, result.Stdout, "restart the kubelets of all other nodes")
		if strings.Contains(r.kubectl(t, "get", "--raw", "/api/v1/configmaps?resourceVersion=0"), "later-") {
			t.Error("the cache still has the lost objects")
		}
	})
	t.Run("host renamed", func(t *testing.T) {
		n.Shell(t, "hostname renamed; echo renamed >/etc/hostname; systemctl restart kubelet")
		requireRecovered(t, r.act(t, acceptActions))
		requireEqual(t, "the host names", "cp1\ncp1", strings.TrimSpace(n.Shell(t, "hostname; cat /etc/hostname")))
	})
	t.Run("Node deleted", func(t *testing.T) {
		r.work.Shell(t, "kubectl delete node cp1")
		requireRecovered(t, r.act(t, acceptActions))
		requireText(t, r.kubectl(t, "get", "nodes", "-l", "node-role.kubernetes.io/control-plane"), "cp1")
	})
	t.Run("a serving member restarts", func(t *testing.T) { requireRestart(t, n) })
}

// TestRecoverClearsTheWay has the outages of one node in which a plain start of the kubelet fails, or does harm.
func TestRecoverClearsTheWay(t *testing.T) {
	r := newActor(t, lab.Options{Systemd: true})
	n := r.node

	t.Run("a leftover etcd hangs", func(t *testing.T) {
		n.Shell(t, `pid=$(pgrep -x etcd); mkdir /root/old; cp /proc/$pid/exe /root/old/etcd; flags=$(tr '\0' ' ' </proc/$pid/cmdline | cut -d' ' -f2-)
			`+haltPlane+`setsid /root/old/etcd $flags >/dev/null 2>&1 </dev/null &
			timeout 60 sh -c 'until ss -ltn | grep -q :2381; do sleep 0.1; done'; pkill -STOP -x etcd; systemctl start kubelet`)
		r.awaitDiagnosis(t, "end the etcd outside its pod")
		requireCode(t, refused, r.act(t, " --yes"))
		requireRecovered(t, r.act(t, " --yes --accept restart"))
	})
	t.Run("forced", func(t *testing.T) {
		n.Shell(t, haltPlane+`sed -i 's/^    - etcd$/&\n    - --force-new-cluster/' /etc/kubernetes/manifests/etcd.yaml`)
		requireText(t, previewOn(t, n, decision.StartKubelet{}), "--force-new-cluster")
		requireRecovered(t, r.act(t, acceptActions))
		n.Shell(t, `! grep -rE '"force-new-cluster":true' /var/log/pods`)
	})
	t.Run("no data and no kubelet", func(t *testing.T) {
		n.Snapshot(t, snapshot)
		n.Shell(t, asInPackage+"\n"+haltPlane)
		applyOn(t, n, decision.MoveAside{})
		n.Shell(t, `crictl rmp -f $(crictl pods -q --name '^etcd-'); systemctl start kubelet
			timeout 120 sh -c 'until crictl ps -aq --state exited --name "^etcd$" | grep -q .; do sleep 0.2; done'
			test -f /var/lib/etcd/member; systemctl stop kubelet`)

		requireStaysStopped(t, n, "kubelet", restore())

		n.Shell(t, "systemctl disable kubelet; systemctl stop containerd")
		result := r.act(t, " --yes --accept restart,backup")
		requireText(t, result.Stderr, "with the kubelet stopped", "--accept reconfigure")
		requireInactive(t, n, "kubelet")

		result = r.act(t, " --yes --accept restart,reconfigure,backup")
		requireRecovered(t, result)
		requireText(t, result.Stderr, "start the kubelet on cp1", "starts and enables it")
		n.Must(t, "systemctl", "is-enabled", "kubelet")
		requireText(t, r.kubectl(t, "-n", "shop", "get", "configmap", "kept", "-o", "yaml"), lastValue)
	})
}

// requireStaysStopped kills a run before it starts the new etcd, and checks that its rollback leaves a unit stopped.
func requireStaysStopped(t *testing.T, n *lab.Node, unit string, run []string) {
	t.Helper()
	line := "intent:start/etcd"
	if run[0] == "rejoin" {
		line = "intent:join/member"
	}
	if result, reached := n.RunUntil(t, line, node(run...)...); !reached {
		t.Fatalf("the run has ended with %d:\n%s", result.Code, result.Stderr)
	}
	n.Must(t, node("rollback")...)
	requireInactive(t, n, unit)
}

// TestRecoverActsOnUnit is like TestRecoverActs for an etcd that systemd runs.
func TestRecoverActsOnUnit(t *testing.T) {
	r := newActor(t, lab.Options{Systemd: true, Units: true})
	n := r.node

	t.Run("a serving member restarts", func(t *testing.T) { requireRestart(t, n) })
	t.Run("stopped", func(t *testing.T) {
		n.Must(t, "systemctl", "stop", "etcd")
		result := r.act(t, " --yes")
		requireCode(t, refused, result)
		requireText(t, result.Stderr, "start etcd.service (stopped since")
		requireRecovered(t, r.act(t, acceptActions))
	})
	t.Run("systemd has given up", func(t *testing.T) {
		n.Shell(t, `mkdir -p /etc/systemd/system/etcd.service.d; printf '[Service]\nRestart=no\n' >/etc/systemd/system/etcd.service.d/once.conf
			systemctl daemon-reload; systemctl kill -s KILL etcd; timeout 60 sh -c "until systemctl is-failed etcd; do sleep 0.1; done"`)
		requireRecovered(t, r.act(t, acceptActions))
	})
	t.Run("the data belongs to root", func(t *testing.T) {
		n.Shell(t, `systemctl stop etcd; chown -R root: /var/lib/etcd; chmod -R a+rX /etc/ssl/etcd; mkdir -p /etc/systemd/system/etcd.service.d
			printf '[Service]\nUser=nobody\nRestart=no\n' >/etc/systemd/system/etcd.service.d/once.conf
			systemctl daemon-reload; systemctl start etcd || true; timeout 60 sh -c "until systemctl is-failed etcd; do sleep 0.1; done"`)
		requireRecovered(t, r.act(t, acceptActions))
	})
	t.Run("no data", func(t *testing.T) {
		n.Snapshot(t, snapshot)
		n.Shell(t, "systemctl stop etcd; rm -f /etc/systemd/system/etcd.service.d/once.conf; systemctl daemon-reload")
		applyOn(t, n, decision.MoveAside{})
		requireStaysStopped(t, n, "etcd", restore())
		requireRecovered(t, r.act(t, " --yes --accept backup"))
	})
	r.requireNothingLeft(t)
}

// TestRecoverActsOnMember has the outages of the first of three members.
func TestRecoverActsOnMember(t *testing.T) {
	r := newActor(t, lab.Options{Nodes: 3, Systemd: true})

	t.Run("it hangs", func(t *testing.T) {
		r.node.Must(t, "pkill", "-STOP", "-x", "etcd")
		r.awaitDiagnosis(t, "cp1: restart etcd")
		requireRecovered(t, r.act(t, " --yes --accept restart"))
	})
	t.Run("no data and no kubelet", func(t *testing.T) { // it would begin an empty cluster if its kubelet started before the rejoin
		r.node.Shell(t, haltPlane+"rm -r /var/lib/etcd/member")
		requireStaysStopped(t, r.node, "kubelet", append(r.rejoin(t, r.Node(2)), "--start-kubelet"))
		requireRecovered(t, r.act(t, " --yes"))
		requireEqual(t, "databases", "1", strings.TrimSpace(r.node.Shell(t, "find /var/lib/etcd* -path '*/member/snap/db' | wc -l")))
	})
}

// TestRecoverAsks has the outages of three nodes in which only the user knows whether a machine is gone.
func TestRecoverAsks(t *testing.T) {
	r := newActor(t, lab.Options{Nodes: 3, Systemd: true})
	cp2, cp3 := r.Node(2), r.Node(3)
	requireMembers := func(t *testing.T, want int) {
		t.Helper()
		requireEqual(t, "members", want, strings.Count(r.node.Must(t, lab.Etcdctl("member", "list")...), ":2380"))
	}

	t.Run("two kubelets stopped", func(t *testing.T) {
		cp2.Shell(t, haltPlane)
		cp3.Shell(t, haltPlane)
		for _, flag := range []string{"--exclude-node", "--assert-destroyed"} {
			screen := r.act(t, " --dry-run "+flag+" cp3").Stdout
			if requireText(t, screen, "cp2: start kubelet"); strings.Contains(screen, "cp3: start") {
				t.Errorf("%s does not keep cp3 from starting", flag)
			}
		}
		requireRecovered(t, r.act(t, " --yes --accept restart"))
	})
	t.Run("abandoned learner", func(t *testing.T) {
		address := r.Lab.Address(t, 19)
		add := lab.Etcdctl("member", "add", "cp9", "--learner", "--peer-urls", "https://"+net.JoinHostPort(address, "2380"))
		r.node.Shell(t, `timeout 60 sh -c 'until "$@"; do sleep 1; done' sh "$@"`, add...) // etcd refuses for 5 s after a peer has connected
		result := r.act(t, acceptActions)
		requireCode(t, stuck, result)
		requireText(t, result.Stdout, "--assert-destroyed "+address)
		requireMembers(t, 4)

		requireRecovered(t, r.act(t, acceptActions+" --assert-destroyed "+address))
		requireMembers(t, 3)
	})
	t.Run("a machine is gone", func(t *testing.T) {
		r.powerOff(t, cp3)
		r.work.Shell(t, "kubectl delete node cp3")
		r.act(t, acceptActions+" --exclude-node cp3")
		requireCode(t, stuck, r.answer(t, "Is cp3 gone for good?", "y", ""))
		requireMembers(t, 3)

		result := r.answer(t, "Is cp3 gone for good?", "cp3", "y")
		requireCode(t, done, result)
		requireText(t, result.Stdout, "Repaired in part: ", "remove its member")
		requireMembers(t, 2)
	})

	r.hosts = r.Nodes()[:2]
	t.Run("one of two is off", func(t *testing.T) {
		r.powerOff(t, cp2)
		defer r.powerOn(t, cp2.Name)
		r.awaitDiagnosis(t, "quorum lost") // a leader steps down only after its election timeout
		requireCode(t, stuck, r.act(t, acceptActions))

		r.node.Shell(t, "mv /etc/kubernetes/*admin.conf /root")
		result := r.act(t, " --yes --exclude-node cp2")
		r.node.Shell(t, "mv /root/*admin.conf /etc/kubernetes")
		requireCode(t, refused, result)
		requireText(t, result.Stderr, "AdminKubeconfig")
		r.node.Must(t, "systemctl", "is-active", "kubelet")

		requireText(t, r.answer(t, "Is cp2 gone for good?", "cp2", "n").Stdout, "except cp2", "nothing was changed")
	})
	t.Run("one of two is reset", func(t *testing.T) {
		cp2.Reset(t)
		r.awaitDiagnosis(t, "except cp2")
		result := r.act(t, " --yes")
		requireCode(t, refused, result)
		requireText(t, result.Stderr, "--accept reconfigure")

		result = r.act(t, " --yes --accept reconfigure")
		requireCode(t, done, result)
		requireText(t, result.Stdout, "Repaired in part: ", "join it with kubeadm")
		requireText(t, r.kubectl(t, "-n", "shop", "get", "configmap", "kept", "-o", "yaml"), lastValue)
	})
}

func newActor(t *testing.T, options lab.Options) *reader {
	t.Helper()
	s := setUp(t, options)
	kit.Must(t, s.objects.Set(t.Context(), "kept", lastValue))
	return &reader{scene: s, work: s.Workstation(t, programs()), off: map[string]bool{}}
}

// withoutTools calls do while crictl and etcdctl fail on all nodes, as if they were not installed.
func (r *reader) withoutTools(t *testing.T, do func()) {
	t.Helper()
	each := func(script string) {
		for _, n := range r.Nodes() {
			if !r.off[n.Name] {
				n.Shell(t, script)
			}
		}
	}
	each(`mkdir -p /opt/bin; cd /opt/bin; printf '#!/bin/sh\ntouch /run/needs-tools; exit 127\n' | tee crictl >etcdctl; chmod +x crictl etcdctl`)
	do()
	each("rm /opt/bin/crictl /opt/bin/etcdctl; test ! -e /run/needs-tools")
}

// act runs recover once, without a terminal.
func (r *reader) act(t *testing.T, flags string) (result lab.Result) {
	t.Helper()
	r.withoutTools(t, func() { result = r.work.Run(t, "bash", "-c", r.recoverCommand()+flags) })
	t.Logf("$ recover%s\n%s%s", flags, result.Stderr, result.Stdout)
	return result
}

// answer runs recover at a terminal, and types a name after a question. consent answers the confirmation, or is "" if there is none.
func (r *reader) answer(t *testing.T, question, name, consent string) (result lab.Result) {
	t.Helper()
	r.withoutTools(t, func() {
		term := r.work.StartOnTerminal(t, r.recoverCommand())
		term.Until(t, "Name:")
		term.Enter(t, name)
		if consent != "" {
			term.Until(t, "[y/N]")
			term.Enter(t, consent)
		}
		result = term.Wait(t)
	})
	t.Log(result.Stdout)
	requireText(t, result.Stdout, question)
	return result
}

// fixOn sends a request of recover to a node.
func fixOn(t *testing.T, n *lab.Node, action decision.Action, digest string) string {
	t.Helper()
	request, err := json.Marshal(nodeapi.FixRequest{Apply: digest != "", Tasks: []nodefix.Task{{Do: action, Digest: digest}}})
	kit.Must(t, err)
	return n.Must(t, node("request", "fix", string(request))...)
}

// previewOn returns a node's answer to an action. Its own guards apply even if the workstation's facts are outdated.
func previewOn(t *testing.T, n *lab.Node, action decision.Action) string {
	t.Helper()
	return fixOn(t, n, action, "")
}

// applyOn carries out an action on a node.
func applyOn(t *testing.T, n *lab.Node, action decision.Action) {
	t.Helper()
	var answer struct {
		Previews []struct{ Digest, Error string }
	}
	kit.Must(t, json.Unmarshal([]byte(previewOn(t, n, action)), &answer))
	requireEqual(t, "the error of the preview", "", answer.Previews[0].Error)
	fixOn(t, n, action, answer.Previews[0].Digest)
}

// requireRestart checks that a serving member has another process after its restart, and serves as soon as the request has ended.
func requireRestart(t *testing.T, n *lab.Node) {
	t.Helper()
	before := n.Must(t, "pgrep", "-x", "etcd")
	applyOn(t, n, decision.Restart{Component: "etcd"})
	requireEqual(t, "etcd has another process", true, n.Must(t, "pgrep", "-x", "etcd") != before)
	requireText(t, n.Run(t, node("status", "-o", "json")...).Stdout, `"serves": true`)
}

func requireInactive(t *testing.T, n *lab.Node, unit string) {
	t.Helper()
	requireEqual(t, "the state of "+unit, "inactive", strings.TrimSpace(n.Run(t, "systemctl", "is-active", unit).Stdout))
}
