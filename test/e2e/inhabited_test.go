//go:build e2e

package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// An inhabited cluster is restored, and returns to its old data. Later, a restore is rolled back, and all machines of the
// control plane are replaced. The application runs on a worker.
func TestInhabited(t *testing.T) {
	c := setUpInhabited(t, lab.Options{Workers: 1})
	var run string
	step(t, "restore", func(t *testing.T) {
		c.save(t, c.pods)
		plan := c.pods(t, "plan", fromCP1)
		r := c.pods(t, "restore", fromCP1, "--yes")
		requireCode(t, done, r)
		run = runName.FindString(r.Stdout)
		c.requireAfterwards(t, planOf(t, plan, r), before())
	})
	step(t, "rollback to the old data", func(t *testing.T) {
		plan := c.ssh(t, "plan", fromCP1) // rollback has no dry run, and may change what any restore changes
		r := c.ssh(t, "rollback", run, "--to-old-data", "--yes")
		requireCode(t, done, r)
		c.requireAfterwards(t, planOf(t, plan, r), after())
	})
	step(t, "without the registry", c.testWithoutRegistry)
	step(t, "rollback without the load balancer", func(t *testing.T) {
		c.save(t, c.ssh)
		c.work.Must(t, "cp", fromCP1, c.node.Disk(snapshot))
		c.node.PowerOffAt(t, "done:start/etcd", node(restore()...)...)
		c.node.PowerOn(t)
		c.Balancer(t, "stop")
		requireCode(t, done, c.ssh(t, "rollback"))
		c.Balancer(t, "start")
		c.requireAfterwards(t, "", after())
	})
	step(t, "rebuild", c.testRebuild)
}

// Admission makes every helper pod pull its image. The error must lead to a way that needs no registry.
func (c *inhabited) testWithoutRegistry(t *testing.T) {
	c.Registry(t, "stop")
	r := c.pods(t, "save", "unpulled.db")
	requireText(t, r.Stderr, "imagePullPolicy", "--ssh")
	requireCode(t, done, c.ssh(t, "save", "unpulled.db"))
	c.Registry(t, "start")
}

// Only the archive is left of the control plane. It also has the files of the hardened API server.
func (c *inhabited) testRebuild(t *testing.T) {
	a := install(t, c.scene)
	a.must(t, plugin, "archive", "keep-pki", archiveURL, "--yes")
	c.saveWith(t, func() {})
	a.await(t, c.revision(t))
	c.informer.Close()
	replaced := c.node.Address(t) + " " + hostPath(t, c.originals["cp1"]["etcd.yaml"]) // the plan only shows the new values
	c.Replace(t, 211, c.node)
	c.work = c.Workstation(t, programs()) // for the new host key
	r := a.try(t, plugin, append([]string{"rebuild", archiveURL, "--assert-destroyed", "cp1", "--yes", "--ignore-preflight-errors=all"}, c.work.SSH()...)...)
	requireCode(t, done, r)
	c.connect(t)
	c.requireAfterwards(t, r.Stderr+" "+replaced, after())
}

// The manager of a cluster like kubespray's writes the unit of etcd and its variables again.
func TestInhabitedUnits(t *testing.T) {
	c := setUpInhabited(t, lab.Options{EtcdHosts: 1, Units: true})
	c.save(t, c.ssh)
	plan := c.ssh(t, "plan", fromCP1)
	r := c.ssh(t, "restore", fromCP1, "--yes")
	requireCode(t, done, r)
	c.requireAfterwards(t, planOf(t, plan, r), before())
}

// One of three members loses its data, and rejoins with the command that status prints. Then all members are restored. The
// application runs on the control-plane nodes.
func TestInhabitedCluster(t *testing.T) {
	c := setUpInhabited(t, lab.Options{Nodes: 3})
	c.save(t, c.ssh)
	step(t, "rejoin", func(t *testing.T) {
		c.Node(3).SpoilData(t)
		c.requireAfterwards(t, c.rejoinAsAdvised(t, c.work, c.Node(3)), after())
	})
	step(t, "restore", func(t *testing.T) {
		plan := c.ssh(t, "plan", fromCP1)
		r := c.ssh(t, "restore", fromCP1, "--yes")
		requireCode(t, done, r)
		c.requireAfterwards(t, planOf(t, plan, r), before())
	})
}

// A downgrade without kubeadm's copies takes the manifests from mirror pods that admission has changed.
func TestInhabitedDowngrade(t *testing.T) {
	c := setUpInhabited(t, lab.Options{Workers: 1, Release: olderRelease})
	c.prepareUpgrade(t, c.node)
	c.keepOriginals(t)
	c.save(t, c.ssh)
	c.node.Shell(t, `kubeadm upgrade apply "$(kubeadm version -o short)" --yes --ignore-preflight-errors=all; rm -r /etc/kubernetes/tmp`)
	plan := c.ssh(t, "plan", fromCP1, "--downgrade")
	r := c.ssh(t, "restore", fromCP1, "--downgrade", "--yes")
	requireCode(t, done, r)
	requireText(t, r.Stderr, "from the pods in the snapshot")
	c.node.Must(t, "rm", "/opt/bin/kubeadm", "/opt/bin/kubelet") // the new kubelet has never run, but a reboot would start it
	// The plan lists what admission has added to the mirror pods. That does not permit these values in the manifests.
	c.requireAfterwards(t, strings.Join(regexp.MustCompile(`/var/lib/etcd\S*`).FindAllString(planOf(t, plan, r), -1), " "), before())
}

// save is like scene.save, but the plugin saves the snapshot on the workstation.
func (c *inhabited) save(t *testing.T, plugin func(*testing.T, ...string) lab.Result) {
	t.Helper()
	c.saveWith(t, func() {
		c.work.Must(t, "rm", "-f", fromCP1)
		requireCode(t, done, plugin(t, "save", fromCP1))
	})
}
