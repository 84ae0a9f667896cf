package repair

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// TestLaterRevocation checks that a revocation after the root does not prove a lease. The comparison with the log would
// then miss each put that etcd has refused for the lack of it.
func TestLaterRevocation(t *testing.T) {
	t.Parallel()
	const id = 7
	for _, inRoot := range []bool{false, true} {
		p, leases := &Plan{Remains: New(), keysAt: 20}, bucket{}
		p.log.leases = map[int64]*leaseLog{id: {usedBefore: 10, events: []leaseEvent{{index: 30}}}}
		if inRoot {
			leases[leaseKey(id)] = schema.Lease{ID: id, TTL: 60}.Value()
		}
		if p.setLease(leases, &root{index: 25}, id, false); (len(leases) == 1) != inRoot || len(p.doubts) > 0 {
			t.Errorf("in the root: %t; then %d leases, and the doubts %q", inRoot, len(leases), p.doubts)
		}
	}
}

// TestRepeatedRevocation checks that a second revocation does not hide that a page lacks the first one.
func TestRepeatedRevocation(t *testing.T) {
	t.Parallel()
	for _, grantedAgain := range []bool{false, true} {
		p := &Plan{Remains: New()}
		p.log.leases = map[int64]*leaseLog{7: {events: []leaseEvent{{index: 10}, {index: 30, grants: grantedAgain}}}}
		if got := p.agree(bucket{leaseKey(7): schema.Lease{ID: 7}.Value()}, 20); got != grantedAgain {
			t.Errorf("granted again: %t; the page agrees: %t", grantedAgain, got)
		}
	}
}
