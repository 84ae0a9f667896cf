//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The disasters of TestCluster hit three control-plane nodes whose etcd runs on three hosts of its own. A workstation
// restores them with the same commands.
func TestTopologies(t *testing.T) {
	p := setUpPlane(t, lab.Options{Nodes: 3, EtcdHosts: 3})
	step(t, "an API server answers", p.testServing)
	step(t, "power loss during the restore", p.testPowerLoss)
	step(t, "a member is left out", func(t *testing.T) { p.testWithout(t, 1) })
	step(t, "the quorum is lost", func(t *testing.T) { p.testWithout(t, 2) })
}

// plane is a control plane with the members of its etcd, wherever they run.
type plane struct {
	*scene
	work    *lab.Workstation
	members []*lab.Node // hosts with etcd
	all     []*lab.Node // these and the control-plane nodes
}

func setUpPlane(t *testing.T, o lab.Options) *plane {
	t.Helper()
	s := setUp(t, o)
	p := &plane{scene: s, work: s.Workstation(t, map[string]string{plugin: programs()[plugin]}), members: s.Nodes(), all: s.Nodes()}
	if o.EtcdHosts > 0 {
		p.members, p.all = s.EtcdHosts(), slices.Concat(s.Nodes(), s.EtcdHosts())
	}
	return p
}

// start starts a command of the plugin that connects to these nodes over ssh.
func (p *plane) start(t *testing.T, nodes []*lab.Node, args ...string) *lab.Process {
	t.Helper()
	command := append([]string{plugin}, args...)
	if len(nodes) > 0 {
		command = append(command, p.work.SSH(nodes...)...)
	}
	return p.work.Start(t, command...)
}

// must runs such a command. It must succeed.
func (p *plane) must(t *testing.T, nodes []*lab.Node, args ...string) lab.Result {
	t.Helper()
	r := p.start(t, nodes, args...).Wait(t)
	t.Logf("%v ended after %.1f s", args, r.Took.Seconds())
	requireCode(t, done, r)
	return r
}

func (p *plane) save(t *testing.T) {
	t.Helper()
	p.saveWith(t, func() {
		p.work.Must(t, "rm", "-f", fromCP1)
		p.must(t, nil, "save", fromCP1)
	})
}

func (p *plane) requireHealthy(t *testing.T) {
	t.Helper()
	p.requireRestored(t)
	p.eventually(t, func(context.Context) error { // the components of the other nodes may still be starting
		if r := p.start(t, p.all, "status").Wait(t); !strings.Contains(r.Stdout, "HEALTHY: 3 of 3 members healthy") {
			return errors.New(r.Stdout + r.Stderr)
		}
		return nil
	})
}

// Helper pods reach the control-plane nodes. Only etcd's own hosts need ssh. After the restore, the user returns to the
// old data.
func (p *plane) testServing(t *testing.T) {
	hosts := p.EtcdHosts()
	p.save(t)
	p.must(t, hosts, "plan", fromCP1)
	p.must(t, hosts, "restore", fromCP1, "--yes")
	p.requireHealthy(t)
	r := p.must(t, hosts, "check", "--wait", "2m", "-o", "json")
	requireJSON(t, "Check", r)
	var checked struct{ Run string }
	kit.Must(t, json.Unmarshal([]byte(r.Stdout), &checked))
	if report := p.must(t, hosts, "report", checked.Run).Stdout; !strings.Contains(report, p.members[2].Name) {
		t.Errorf("the report does not contain %s:\n%s", p.members[2].Name, report)
	}
	p.must(t, hosts, "rollback", checked.Run, "--to-old-data", "--yes")
	p.eventually(t, func(ctx context.Context) error { return p.informer.Check(ctx, after()) })
	p.must(t, hosts, "prune", "--all", "--yes")
}

// All members lose their power when all nodes are stopped. After they have booted, resume completes the restore.
func (p *plane) testPowerLoss(t *testing.T) {
	p.save(t)
	run := p.start(t, p.all, "restore", fromCP1, "--yes", "--progress=plain")
	run.Until(t, "stop/containers")
	p.PowerOff(t, p.members...)
	run.Kill()
	p.PowerOn(t, p.members...)
	p.must(t, p.all, "resume")
	p.requireHealthy(t)
}

// The last members have no power. The others are restored without them, and then they rejoin.
func (p *plane) testWithout(t *testing.T, count int) {
	p.save(t)
	off := p.members[3-count:]
	p.PowerOff(t, off...)
	nodes := slices.DeleteFunc(slices.Clone(p.all), func(n *lab.Node) bool { return slices.Contains(off, n) })
	args := []string{"restore", fromCP1, "--yes"}
	if count > 1 {
		p.down(t)
	}
	for _, n := range off {
		args = append(args, "--exclude-node", n.Name)
		if count > 1 { // they could form a quorum
			args = append(args, "--assert-destroyed", n.Name)
		}
	}
	p.must(t, nodes, args...)
	p.eventually(t, func(ctx context.Context) error { return p.informer.Check(ctx, before()) })
	for _, n := range off {
		n.PowerOn(t)
		nodes = append(nodes, n)
		p.must(t, nodes, "rejoin", n.Name, "--yes")
	}
	p.requireHealthy(t)
}
