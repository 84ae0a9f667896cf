//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

// One node is isolated from the other nodes, before or during the restore. Whatever the result is, clients
// must never get responses from two clusters simultaneously (I6, I7). To check that, clients send requests
// to all API servers continuously, through connections that are not cut.
func (f *fleet) testCut(t *testing.T) {
	n := f.Node(3)
	run := func() []string { return f.overSSH("restore", f.work.Path(fromCP1), "--yes") }

	t.Run("before, from all", func(t *testing.T) {
		f.save(t)
		n.CutAll(t)
		r := f.cluster(t, run()...)
		requireCode(t, refused, r)
		n.Heal(t)
		f.requireOld(t)
	})
	t.Run("before, from the other nodes", func(t *testing.T) {
		f.save(t)
		n.Cut(t)
		clusters := f.history.Clusters()
		r := f.cluster(t, run()...)
		requireCode(t, refused, r)
		if !strings.Contains(r.Stderr, "MembersReachable") {
			t.Errorf("the error does not contain the reason:\n%s", r.Stderr)
		}
		n.Heal(t)
		f.requireOld(t)
		if now := f.history.Clusters(); now != clusters {
			t.Errorf("%d clusters instead of %d", now, clusters)
		}
	})
	t.Run("during stop, healed while all wait", func(t *testing.T) {
		f.save(t)
		hold := n.HoldSSH(t, "intent:stop/containers")
		p := f.start(t, run()...)
		hold.Wait(t)
		n.Cut(t)
		hold.Release(t)
		// The node has stopped its control plane, and waits for the other nodes, which also wait for it.
		f.reached(t, n, "intent", "stop/others")
		f.reached(t, f.node, "intent", "stop/others")
		n.Heal(t)
		requireCode(t, done, p.Wait(t))
		f.requireRestored(t)
	})
	t.Run("during stop, healed when all have given up", func(t *testing.T) {
		f.save(t)
		hold := n.HoldSSH(t, "intent:stop/containers")
		p := f.start(t, append(run(), "--meet-timeout", "30s")...)
		hold.Wait(t)
		n.CutAll(t)
		hold.Release(t)
		r := p.Wait(t)
		if r.Code != rolledBack && r.Code != stuck {
			t.Errorf("ended with %d\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
		n.Heal(t)
		f.cluster(t, f.overSSH("rollback")...)
		f.requireOld(t)
	})
	t.Run("at the commit point", func(t *testing.T) {
		f.save(t)
		hold := n.HoldSSH(t, "intent:start/commit")
		p := f.start(t, run()...)
		hold.Wait(t)
		n.Cut(t)
		hold.Release(t)
		f.reached(t, f.node, "committed", "")
		n.Heal(t)
		r := p.Wait(t)
		if r.Code != done {
			t.Logf("ended with %d\n%s%s", r.Code, r.Stdout, r.Stderr)
			requireCode(t, done, f.cluster(t, f.overSSH("resume")...))
		}
		f.requireRestored(t)
	})
}
