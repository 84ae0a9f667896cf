package archiver

import (
	"context"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// grants is a member that returns the last TTL of each lease.
type grants struct {
	member
	seconds map[int64]int64
}

func (g grants) granted(_ context.Context, lease int64) (int64, error) { return g.seconds[lease], nil }

// TestLeaseIsGrantedAgain grants a lease again with the same ID and another TTL, in the same segment and in
// the next one. After the lease has ended, its last TTL stays known.
func TestLeaseIsGrantedAgain(t *testing.T) {
	t.Parallel()
	g := grants{seconds: map[int64]int64{}}
	l := newLeases(g, func(work func()) { work() })
	for i, file := range [][]int64{{60}, {60, 86400}, {30}, {30, 0}} {
		for _, seconds := range file {
			g.seconds[42] = seconds
			l.add(t.Context(), []int64{42})
		}
		l.finishFile(t.Context())
		want := file[len(file)-1]
		if want == 0 {
			want = file[0]
		}
		if got := l.granted(42); got != want {
			t.Errorf("segment %d: %d seconds, not %d", i+1, got, want)
		}
	}
}

// TestManyLeases checks that a segment gets the TTLs of all its leases, however many there were before.
func TestManyLeases(t *testing.T) {
	t.Parallel()
	need.Long(t)
	g := grants{seconds: map[int64]int64{}}
	l := newLeases(g, func(work func()) { work() })
	next := int64(1)
	for _, segment := range []struct {
		leases           int64
		remembered, full bool // the first lease is still known afterward; the segment must end
	}{{maxLeases - 2, true, false}, {1, true, false}, {3, false, false}, {3 * maxLeases, false, true}} {
		first := next
		for ; next < first+segment.leases; next++ {
			g.seconds[next] = 3600
			l.add(t.Context(), []int64{next})
		}
		full := l.full()
		l.finishFile(t.Context())
		if l.granted(first) != 3600 || l.granted(1) > 0 != segment.remembered || full != segment.full {
			t.Errorf("%+v: TTL %d, of the first lease %d; full: %v", segment, l.granted(first), l.granted(1), full)
		}
	}
}
