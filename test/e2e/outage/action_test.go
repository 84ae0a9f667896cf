//go:build e2e

package outage

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/machinetest"
)

// action changes one machine. Pasts, faults and attempts consist of actions.
type action func(*world, *machine)

func (do action) on(w *world, machines []*machine) {
	for _, m := range machines {
		do(w, m)
	}
}

func shell(script string) action { return func(w *world, m *machine) { w.shell(m, script) } }

func stopEtcd(_ *world, m *machine)  { m.KillEtcd() }
func startEtcd(_ *world, m *machine) { m.StartEtcd() }

var (
	deleteData     = shell(`rm -rf $data/member`)
	deleteDatabase = shell(`rm $data/member/snap/db`)
	deleteLog      = shell(`rm $data/member/wal/*`)
)

func setFlag(name, value string) action {
	return func(_ *world, m *machine) {
		m.Flags[name] = value
		m.InstallEtcd()
	}
}

const forceFlag = "force-new-cluster"

func isForced(m *machine) bool { return m.Flags[forceFlag] != "" }

// unforce removes --force-new-cluster. It restarts etcd, as a kubelet does after a change of the manifest.
func unforce(w *world, m *machine) {
	delete(m.Flags, forceFlag)
	m.InstallEtcd()
	w.shell(m, "systemctl try-restart etcd")
}

// restore runs etcdutl with its default token.
func (w *world) restore(m *machine, s snapshot, dir string, flags ...string) {
	machinetest.Output(w.t, exec.Command("cp", "-p", w.pathOf(s), filepath.Join(m.Disk, "root")))
	w.shell(m, fmt.Sprintf("etcdutl snapshot restore /root/%s --data-dir %s %s", s, dir, strings.Join(flags, " ")))
}

func restoreAsOneOfAll(s snapshot) action {
	return func(w *world, m *machine) { w.restore(m, s, "$data", m.RestoreFlags(w.Machines...)...) }
}
