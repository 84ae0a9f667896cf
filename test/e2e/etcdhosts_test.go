//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// etcdHosts is a control plane whose etcd runs on its own hosts. A workstation restores it over ssh.
type etcdHosts struct {
	*scene
	work  *lab.Workstation
	hosts []*lab.Node // of etcd
}

func setUpEtcdHosts(t *testing.T, o lab.Options) *etcdHosts {
	t.Helper()
	s := setUp(t, o)
	return &etcdHosts{s, s.Workstation(t, map[string]string{plugin: programs()[plugin]}), s.EtcdHosts()}
}

// cluster runs a command of the plugin that connects to cp1 and to these hosts of etcd.
func (e *etcdHosts) cluster(t *testing.T, hosts []*lab.Node, args ...string) lab.Result {
	t.Helper()
	r := e.start(t, hosts, args...).Wait(t)
	t.Logf("%v ended with %d after %.1f s", args, r.Code, r.Took.Seconds())
	return r
}

func (e *etcdHosts) start(t *testing.T, hosts []*lab.Node, args ...string) *lab.Process {
	t.Helper()
	return e.work.Start(t, slices.Concat([]string{plugin}, args, e.work.SSH(append([]*lab.Node{e.node}, hosts...)...))...)
}

// save takes the snapshot on the workstation.
func (e *etcdHosts) save(t *testing.T) {
	t.Helper()
	e.saveWith(t, func() {
		e.work.Must(t, "rm", "-f", fromCP1)
		requireCode(t, done, e.cluster(t, e.hosts, "save", fromCP1))
	})
}

// The API server stores its data on a host that only runs etcd, as a static pod. The files are those of
// kubeadm's guide for a highly available etcd cluster.
func TestEtcdHosts(t *testing.T) { testEtcdHosts(t, lab.Options{EtcdHosts: 1}) }

// TestEtcdHostsInUnits is like TestEtcdHosts, but systemd runs etcd, like on the etcd hosts of kubespray.
func TestEtcdHostsInUnits(t *testing.T) { testEtcdHosts(t, lab.Options{EtcdHosts: 1, Units: true}) }

// TestEtcdHostsInDocker is like TestEtcdHostsInUnits, but the service starts etcd in a container, like with
// kubespray's etcd_deployment_type=docker.
func TestEtcdHostsInDocker(t *testing.T) {
	testEtcdHosts(t, lab.Options{EtcdHosts: 1, Docker: true})
}

func testEtcdHosts(t *testing.T, o lab.Options) {
	e := setUpEtcdHosts(t, o)
	host := e.hosts[0]
	e.save(t)

	if r := e.node.Run(t, "pgrep", "-x", "etcd"); r.Code != 1 {
		t.Errorf("%s runs etcd: %s%s", e.node.Name, r.Stdout, r.Stderr)
	}
	host.Must(t, "pgrep", "-x", "etcd")
	stored := host.Must(t, lab.EtcdctlAt([]string{host.ClientURL(t)}, "get", "--prefix", "--keys-only", "/registry/configmaps/"+e.objects.Namespace+"/")...)
	for name := range after() {
		if !strings.Contains(stored, "/"+name+"\n") {
			t.Errorf("%s does not store the ConfigMap %s:\n%s", host.Name, name, stored)
		}
	}
	if r := e.cluster(t, e.hosts, "status"); !strings.Contains(r.Stdout, "HEALTHY: 1 of 1 members healthy") {
		t.Errorf("%s%s", r.Stdout, r.Stderr)
	}
	if r := e.cluster(t, nil, "status"); !strings.Contains(r.Stdout, "EXTERNAL: ") || !strings.Contains(r.Stdout, host.Address(t)) {
		t.Errorf("without the host of etcd:\n%s%s", r.Stdout, r.Stderr)
	}

	if e.Units() { // TestLayoutsEtcdHosts does this for a static pod
		e.testArchives(t)
	}
	if o.Events {
		t.Run("only the etcd for events is left", e.testOnlyEvents)
		t.Run("only the unit of a package is left", e.testPackageUnit)
	}
	t.Run("restored", func(t *testing.T) {
		requireEvents := func() {}
		if o.Events {
			requireEvents = e.storeEvent(t)
		}
		requireCode(t, done, e.cluster(t, e.hosts, "restore", fromCP1, "--yes"))
		e.requireRestored(t)
		requireEvents()
		requireCode(t, done, e.cluster(t, e.hosts, "check", "--wait", "2m"))
	})
	t.Run("the API server is not part of the restore", e.testUnasked)
	t.Run("the host of etcd loses its power", func(t *testing.T) {
		e.save(t)
		p := e.start(t, e.hosts, "restore", fromCP1, "--yes", "--progress=plain")
		p.Until(t, "stop/containers")
		host.PowerOff(t)
		p.Kill()
		host.PowerOn(t)
		requireCode(t, done, e.cluster(t, e.hosts, "resume"))
		e.requireRestored(t)
	})
	if o.Docker {
		t.Run("Docker starts again", e.testDockerStarts)
	}
}

// testPackageUnit replaces etcd's unit with the one of Debian's package, which systemd loads if the administrator's
// unit is deleted. Its data directory does not exist, so the commands must name the real one.
func (e *etcdHosts) testPackageUnit(t *testing.T) {
	const unit = "/etc/systemd/system/etcd.service"
	host := e.hosts[0]
	host.Shell(t, "systemctl stop etcd && mv "+unit+" /root/")
	defer host.Shell(t, "mv /root/etcd.service "+unit+" && systemctl daemon-reload && systemctl start etcd")
	host.Shell(t, `printf '[Service]\nEnvironment=ETCD_DATA_DIR=/var/lib/etcd/default\nExecStart=%s\n' "$(command -v etcd)" >`+unit)
	host.Must(t, "systemctl", "daemon-reload")

	type directory struct{ Path, Doubt string }
	var status struct{ Data struct{ Ignored []directory } }
	text := host.Run(t, node("status", "-o", "json")...).Stdout
	kit.Must(t, json.Unmarshal([]byte(text), &status))
	if !slices.Contains(status.Data.Ignored, directory{e.DataDir(), "unproven"}) {
		t.Errorf("node status: %s", text)
	}
	refusal := e.cluster(t, e.hosts, "save", "other.db").Stderr
	_, flags, found := strings.Cut(refusal, "save that data:")
	if !found {
		t.Fatalf("save: %s", refusal)
	}
	args := append([]string{"save", "other.db"}, strings.Fields(flags)...)
	requireCode(t, done, e.cluster(t, e.hosts, args...))
	if saved := e.work.Must(t, plugin, "ls", "other.db", "cm", "-n", e.objects.Namespace, "-o", "name").Stdout; !strings.Contains(saved, "kept") {
		t.Errorf("the snapshot contains %s", saved)
	}
}

// testArchives saves and archives the cluster through helper pods, with and without ssh to the host of etcd.
func (e *etcdHosts) testArchives(t *testing.T) {
	t.Run("without ssh", func(t *testing.T) {
		e.node.Must(t, "mkdir", "/var/lib/archive")
		e.work.Must(t, plugin, "save", "pods.db")
		e.work.Must(t, plugin, "archive", "install", "/var/lib/archive", "--unencrypted")
		e.requireArchived(t)
		e.work.Must(t, plugin, "archive", "remove", "--yes")
		e.node.Must(t, "test", "!", "-e", "/var/lib/etcd-archive")
	})
	t.Run("archived with ssh to the host of etcd", func(t *testing.T) {
		e.node.Must(t, "mkdir", "/var/lib/archive2")
		ssh := e.work.SSH(e.hosts...)
		e.work.Must(t, append([]string{plugin, "archive", "install", "/var/lib/archive2", "--unencrypted"}, ssh...)...)
		e.requireArchived(t, ssh...)
		e.work.Must(t, append([]string{plugin, "archive", "remove", "--yes"}, ssh...)...)
	})
}

// requireArchived checks that archive status finds the archiver, and misses none on the hosts of etcd.
func (e *etcdHosts) requireArchived(t *testing.T, flags ...string) {
	t.Helper()
	if text := e.work.Must(t, append([]string{plugin, "archive", "status"}, flags...)...).Stdout; !strings.Contains(text, "active") || strings.Contains(text, "no archiver") {
		t.Error(text)
	}
}

// testDockerStarts cuts the power of the host during a restore. When the host boots, Docker starts the old
// container again if it was running. It must not do that after the restore has stopped the container (I6).
func (e *etcdHosts) testDockerStarts(t *testing.T) {
	host := e.hosts[0]
	for _, tc := range []struct {
		line string // of the journal
		runs bool
	}{{"intent:stop/containers", true}, {"done:stop/containers", false}} {
		e.saveWith(t, func() { host.Must(t, node("save", snapshot, "--force")...) })
		host.PowerOffAt(t, tc.line, node(restore()...)...)
		host.PowerOn(t)
		host.Must(t, "systemctl", "start", "docker") // returns after Docker has started the containers
		if running := host.Must(t, "docker", "ps", "--quiet"); (running != "") != tc.runs {
			t.Errorf("power cut at %s: running containers: %q", tc.line, running)
		}
		requireCode(t, done, host.Run(t, node("resume")...))
		e.requireRestored(t)
	}
}

// testUnasked restores only the host of etcd. The API server cannot access the new data before the commit
// point (I7). After that, it serves the new data, although it was not restarted.
func (e *etcdHosts) testUnasked(t *testing.T) {
	host := e.hosts[0]
	e.saveWith(t, func() { host.Must(t, node("save", snapshot, "--force")...) })
	server := e.node.Must(t, "pgrep", "-x", "kube-apiserver")
	r := host.RunHeld(t, "intent:start/commit", func() {
		e.eventually(t, func(ctx context.Context) error {
			value, err := e.objects.Value(ctx, "kept")
			switch {
			case value == "old":
				t.Error("the API server serves data that is not committed")
				return nil
			case err != nil && strings.Contains(err.Error(), "etcdserver: permission denied"):
				return nil // it has reached the new etcd, which has no user with the name in its certificate
			}
			return fmt.Errorf("got %q, %v", value, err)
		})
	}, node(restore()...)...)
	requireCode(t, done, r)
	e.requireRestored(t)
	requireEqual(t, "the process of the API server", server, e.node.Must(t, "pgrep", "-x", "kube-apiserver"))
}
