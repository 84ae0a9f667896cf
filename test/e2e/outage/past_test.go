//go:build e2e

package outage

import (
	"fmt"
	"strings"
)

// past is what has happened to the cluster before the outage.
type past struct {
	kind *pastKind
	on   host // matters only to kinds with HOST in their name
}

func (p past) String() string { return strings.ReplaceAll(p.kind.name, "HOST", p.on.String()) }

type pastKind struct {
	name   string
	happen action
}

var (
	neverRestored = &pastKind{"never restored", func(*world, *machine) {}}

	restoredByUs = &pastKind{"once restored by run", func(w *world, _ *machine) {
		w.goBack(func() { w.mustEnter(fmt.Sprintf("restore %s --yes", oldSnapshot)) })
	}}

	restoredByHand = &pastKind{"once restored by hand", func(w *world, _ *machine) {
		w.goBack(func() {
			for _, do := range []action{stopEtcd, shell(`mv $data $data.old`), restoreAsOneOfAll(oldSnapshot), startEtcd} {
				do.on(w, w.Machines)
			}
		})
	}}

	replacedByUs = &pastKind{"HOST once replaced by rejoin", func(w *world, m *machine) {
		m.KillEtcd()
		deleteData(w, m)
		w.write(1)
		w.mustEnter("rejoin " + m.Name + " --yes")
	}}

	replacedByHand = &pastKind{"HOST once replaced by hand", func(w *world, m *machine) {
		m.KillEtcd()
		deleteData(w, m)
		w.await(ruleSetup, "remove a member", func() error { return w.removeMember(w.peerOf(m), m) })
		w.join(m, w.Machines)
	}}

	// The member starts again when the faults occur.
	farBehind = &pastKind{"HOST far behind", func(w *world, m *machine) {
		m.KillEtcd()
		w.write(snapshotCount)
	}}
)

// goBack has an accident, and undoes it with a restore of the old snapshot. The accident has more writes than will follow it,
// so that the abandoned data looks newer.
func (w *world) goBack(restore func()) {
	w.write(40)
	restore()
	w.wentBack = true
	w.ledger.wanted = w.readSnapshot(oldSnapshot)
}
