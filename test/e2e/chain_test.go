//go:build e2e

package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestChain breaks one link after the other between the kubeconfig and a healthy etcd.
func TestChain(t *testing.T) {
	s := setUp(t, lab.Options{Systemd: true})
	s.informer.Close()
	r := &reader{scene: s, work: s.Workstation(t, map[string]string{plugin: programs()[plugin]}), off: map[string]bool{}}
	kit.Must(t, s.objects.Set(t.Context(), "kept", lastValue))
	requireManual := func(t *testing.T, cause string) {
		t.Helper()
		r.awaitDiagnosis(t, cause)
		result := r.work.Run(t, "bash", "-c", r.recoverCommand()+" --yes")
		requireCode(t, 4, result)
		if verdict, _, _ := strings.Cut(unwrapped(result.Stdout), ". "); !strings.Contains(verdict, cause) {
			t.Errorf("the screen does not begin with %q:\n%s", cause, result.Stdout)
		}
	}

	step(t, "dead webhook", func(t *testing.T) {
		s.node.Shell(t, `echo "$1" | kubectl `+kubeconfig+` apply -f -`, `{"apiVersion": "admissionregistration.k8s.io/v1",
			"kind": "ValidatingWebhookConfiguration", "metadata": {"name": "dead"}, "webhooks": [{"name": "dead.lab.test",
			"clientConfig": {"url": "https://127.0.0.1:9443"}, "sideEffects": "None", "admissionReviewVersions": ["v1"],
			"rules": [{"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}]}]}`)
		requireManual(t, "dead.lab.test")
		s.kubectl(t, "delete", "validatingwebhookconfiguration", "dead")
	})
	step(t, "dead load balancer", func(t *testing.T) {
		s.Balancer(t, "stop")
		requireManual(t, "the cluster's endpoint")
		s.Balancer(t, "start")
	})
	step(t, "wrong URL of etcd", func(t *testing.T) {
		r.halt(t, "sed -i '/--etcd-servers=/s/:2379/:2399/' "+lab.ManifestDir+"/kube-apiserver.yaml")
		r.fixFiles(t, ":2399 in its --etcd-servers")
	})
}

// TestChainInUnits breaks the links of three hosts on which systemd runs etcd, and a second etcd for events.
func TestChainInUnits(t *testing.T) {
	e := setUpEtcdHosts(t, lab.Options{EtcdHosts: 3, Units: true, Events: true})
	e.informer.Close()
	last := e.hosts[2]

	step(t, "events member with lost writes", func(t *testing.T) {
		e.leadEvents(t)
		last.Shell(t, `systemctl stop etcd-events; mv /var/lib/etcd-events /tmp/lost
			sed -i s/STATE=new/STATE=existing/ /etc/etcd-events.env; systemctl start --no-block etcd-events`)
		e.replaceEvents(t, "etcd-events is crash-looping")
		last.Shell(t, "ls /var/lib/etcd-events/member-aside-*/wal")
	})
	step(t, "stopped events member without data", func(t *testing.T) {
		last.Shell(t, "systemctl stop etcd-events; mv /var/lib/etcd-events /tmp/lost-again")
		e.replaceEvents(t, "the etcd for events has no data")
	})
	step(t, "damaged program", func(t *testing.T) {
		last.Shell(t, `mkdir -p /opt/damaged /etc/systemd/system/etcd.service.d
			head -c 8192 /usr/local/bin/etcd >/opt/damaged/etcd; chmod +x /opt/damaged/etcd
			printf '[Service]\nExecStart=\nExecStart=/opt/damaged/etcd\n' >/etc/systemd/system/etcd.service.d/damaged.conf
			systemctl daemon-reload; systemctl restart --no-block etcd`)
		e.awaitVerdict(t, "without any output: the program of its unit")
		last.Shell(t, "rm /opt/damaged/etcd; systemctl restart --no-block etcd")
		e.awaitVerdict(t, "etcd cannot be executed")
	})
	step(t, "two of three off", func(t *testing.T) {
		e.hosts[1].PowerOff(t)
		last.PowerOff(t)
		screen := e.awaitVerdict(t, "DOWN: etcd1 cannot connect to etcd2 and etcd3")
		if strings.Contains(screen, "FAILURE on etcd1") {
			t.Error("the screen blames the intact host")
		}
	})
}

// TestEventsMemberInPod replaces a member of an etcd for events that runs as a static pod.
func TestEventsMemberInPod(t *testing.T) {
	e := setUpEtcdHosts(t, lab.Options{EtcdHosts: 3, Events: true})
	e.informer.Close()
	e.leadEvents(t)
	e.hosts[2].Shell(t, `mv /var/lib/etcd-events/member /tmp/lost; kill -9 $(pgrep -f 'data-dir=/var/lib/etcd-event[s]')`)
	e.replaceEvents(t, "the etcd for events")
}

func (e *etcdHosts) eventsURL(t *testing.T, host int) string {
	t.Helper()
	return strings.Replace(e.hosts[host].ClientURL(t), ":2379", ":2383", 1)
}

// leadEvents makes the first host the leader of the etcd for events. A new leader would send a copy to a member without data.
func (e *etcdHosts) leadEvents(t *testing.T) {
	t.Helper()
	all := []string{e.eventsURL(t, 0), e.eventsURL(t, 1), e.eventsURL(t, 2)}
	status := e.hosts[0].Must(t, lab.EtcdctlAt(all[:1], "endpoint", "status")...)
	e.hosts[0].Must(t, lab.EtcdctlAt(all, "move-leader", strings.Split(status, ", ")[1])...)
	e.hosts[0].Must(t, lab.EtcdctlAt(all[:1], "put", "/registry/events/kept", "value")...)
}

// awaitVerdict waits until a dry run of recover prints a text, and returns its screen.
func (e *etcdHosts) awaitVerdict(t *testing.T, text string) (screen string) {
	t.Helper()
	e.eventually(t, func(context.Context) error {
		screen = e.cluster(t, e.hosts, "recover", "--dry-run").Stdout
		if !strings.Contains(unwrapped(screen), text) {
			return errors.New(screen)
		}
		return nil
	})
	t.Log(screen)
	return screen
}

// replaceEvents checks that one recover gives the last host a voting member of the etcd for events, with all events.
func (e *etcdHosts) replaceEvents(t *testing.T, cause string) {
	t.Helper()
	requireText(t, e.awaitVerdict(t, "replace its member"), cause)
	requireCode(t, 6, e.cluster(t, e.hosts, "recover", "--yes", "--accept", "restart"))
	result := e.cluster(t, e.hosts, "recover", "--yes", "--accept", "restart,reconfigure")
	t.Log(result.Stderr, result.Stdout)
	requireCode(t, done, result)

	own := []string{e.eventsURL(t, 2)}
	requireText(t, e.hosts[2].Must(t, lab.EtcdctlAt(own, "get", "/registry/events/kept")...), "value")
	if members := e.hosts[2].Must(t, lab.EtcdctlAt(own, "member", "list")...); strings.Count(members, ", started,") != 3 || strings.Contains(members, "true") {
		t.Errorf("the members are:\n%s", members)
	}
}
