//go:build e2e

package outage

import (
	"maps"
	"slices"
	"testing"
)

// namedOutages are common outages, and those in which a wrong choice is tempting.
var namedOutages = map[string]outage{
	"first member emptied": {
		size: 3, past: past{neverRestored, 1}, leader: 2,
		faults: []fault{{dataDeleted, hosts{1}}},
	},
	"first member emptied after a restore": {
		size: 3, past: past{restoredByUs, 1}, leader: 2,
		faults: []fault{{dataDeleted, hosts{1}}},
	},
	"only the emptied member named": {
		size: 3, past: past{neverRestored, 1}, leader: 2,
		faults: []fault{{dataDeleted, hosts{1}}},
		given:  given{hosts: hosts{1}, snapshot: lastSnapshot},
	},
	"all members emptied": {
		size: 3, past: past{neverRestored, 1}, leader: 2,
		faults: []fault{{dataDeleted, hosts{1, 2, 3}}},
		given:  given{snapshot: lastSnapshot},
	},
	"restored by hand next to newer logs": {
		size: 3, past: past{neverRestored, 1}, leader: 1,
		faults:  []fault{{headerZeroed, hosts{1, 2, 3}}},
		attempt: restoreAlone.completeOn(1),
	},
	"abandoned directory with a higher revision": {
		size: 3, past: past{restoredByHand, 1}, leader: 1,
		faults: []fault{{dataOverwritten, hosts{1, 2, 3}}},
		given:  given{snapshot: lastSnapshot},
	},
	"stale member next to damaged logs": {
		size: 3, past: past{farBehind, 3}, leader: 1,
		faults: []fault{{logDamaged, hosts{1, 2}}},
	},
	"new cluster forced": {
		size: 3, past: past{neverRestored, 1}, leader: 1,
		faults:  []fault{{dataDeleted, hosts{2, 3}}},
		attempt: attempt{kind: forceNewCluster, on: hosts{1}, steps: 3},
	},
	"two machines off": {
		size: 3, past: past{neverRestored, 1}, leader: 2,
		faults: []fault{{poweredOff, hosts{2, 3}}},
	},
	"two machines gone": {
		size: 3, past: past{neverRestored, 1}, leader: 2,
		faults: []fault{{destroyed, hosts{2, 3}}},
	},
	"leader cut off": {
		size: 3, past: past{neverRestored, 1}, leader: 2,
		faults: []fault{{partitioned, hosts{2}}},
		busy:   true,
	},
	"quota full": {
		size: 3, past: past{neverRestored, 1}, leader: 1,
		faults: []fault{{quotaFull, hosts{1}}},
	},
}

// TestNamedOutages recovers from each of the named outages.
func TestNamedOutages(t *testing.T) {
	p := newProgram(t)
	for _, name := range slices.Sorted(maps.Keys(namedOutages)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			namedOutages[name].test(t, p)
		})
	}
}
