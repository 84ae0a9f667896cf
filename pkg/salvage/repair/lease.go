package repair

import (
	"cmp"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// leaseLog contains the entries about one lease.
type leaseLog struct {
	events     []leaseEvent
	usedBefore uint64 // last entry before the first event that attaches a key to the lease; 0: none
	putBefore  uint64 // the same, for a put outside of a transaction
}

// leaseEvent is an entry that grants or revokes a lease.
type leaseEvent struct {
	index  uint64
	grants bool
	ttl    int64 // seconds
	byRoot bool
}

// unknownTTL is the time of a lease that is only known from its keys, in seconds. Kubernetes uses it for events.
const unknownTTL = 3600

func (s *summary) lease(id int64) *leaseLog {
	if s.leases[id] == nil {
		s.leases[id] = &leaseLog{}
	}
	return s.leases[id]
}

func (s *summary) addLease(index uint64, r *pb.InternalRaftRequest) {
	id := cmp.Or(r.LeaseGrant.GetID(), r.LeaseRevoke.GetID())
	if id == 0 || r.LeaseGrant.GetTTL() > datadir.MaxLeaseTTL {
		return
	}
	l := s.lease(id)
	e := leaseEvent{index, r.LeaseGrant != nil, r.LeaseGrant.GetTTL(), r.Header.GetUsername() == "root"}
	if n := len(l.events); n > 0 && l.events[n-1].grants {
		e.ttl = l.events[n-1].ttl // a second grant fails
	}
	l.events = append(l.events, e)
}

// upTo returns the number of events up to an entry.
func (l *leaseLog) upTo(index uint64) int {
	n, _ := slices.BinarySearchFunc(l.events, index+1, func(e leaseEvent, index uint64) int { return cmp.Compare(e.index, index) })
	return n
}

// accepted reports whether etcd has certainly not refused an event.
func (p *Plan) accepted(e leaseEvent) bool {
	return !p.hasAlarms() && (e.grants || e.byRoot || !p.usesAuth())
}

// hasAlarms reports whether the root has an alarm, or the log raises or ends one.
func (p *Plan) hasAlarms() bool {
	return p.log.alarms || len(p.buckets[schema.AlarmBucket]) > 0
}

func leaseKey(id int64) string { return string(schema.Lease{ID: id}.Key()) }

// leasesOf returns the leases of a root, and whether they are complete and agree with the log. If a later root has the same
// page, they must also agree for that one, because its write may have torn the page.
func (p *Plan) leasesOf(at *root) (bucket, bool) {
	leases, whole := at.bucket(schema.LeaseBucket)
	page, _ := boltfile.BucketIn(at.headers[schema.LeaseBucket])
	for _, later := range p.roots {
		laterPage, _ := boltfile.BucketIn(later.headers[schema.LeaseBucket])
		samePage := page != 0 && laterPage == page && later.file == at.file
		if samePage && later.index > at.index {
			whole = whole && p.agree(leases, later.index)
		}
	}
	return leases, whole && p.agree(leases, at.index)
}

// agree reports whether the leases can be those after an entry.
func (p *Plan) agree(leases bucket, index uint64) bool {
	for id, l := range p.log.leases {
		// The database of etcd 3.4 can be ahead of its index, and a later commit can have reused the page.
		explains := func(e leaseEvent) bool { return e.grants == (leases[leaseKey(id)] != nil) }
		if n := l.upTo(index); n > 0 && p.accepted(l.events[n-1]) && !slices.ContainsFunc(l.events[n-1:], explains) {
			return false
		}
	}
	return true
}

// setLeases sets the leases that existed after the entry keysAt. A root has those that the log does not mention.
func (p *Plan) setLeases() {
	at := p.root
	leases, whole := p.leasesOf(at)
	for _, other := range p.roots {
		if whole || !p.log.continues(other) {
			continue
		}
		more, ok := p.leasesOf(other)
		maps.Copy(leases, more)
		if ok {
			at = other
			leases = more
			whole = true
		}
	}
	p.doubtDisputed(at, schema.LeaseBucket, leases)

	used := map[int64]bool{}
	for _, rec := range p.latest() {
		if rec.isPut() && rec.lease != 0 {
			used[rec.lease] = true
		}
	}
	for id := range used {
		if l := p.log.leases[id]; leases[leaseKey(id)] == nil && (l == nil || len(l.events) == 0) {
			leases[leaseKey(id)] = schema.Lease{ID: id, TTL: unknownTTL}.Value()
			whole = false
		}
	}

	for id, l := range p.log.leases {
		if len(l.events) > 0 && (!whole || l.upTo(min(at.index, p.keysAt)) < len(l.events)) {
			p.setLease(leases, at, id, used[id])
		} else if !whole && id != 0 && l.usedBefore > p.keysAt && leases[leaseKey(id)] == nil { // the replay needs it
			leases[leaseKey(id)] = schema.Lease{ID: id, TTL: unknownTTL}.Value()
		}
	}

	p.buckets[schema.LeaseBucket] = leases
	if !whole {
		p.doubt("leases are lost: those that keys use get a TTL of one hour, unless the WAL has their TTL")
	}
}

// setLease changes a lease of a root to its state after the entry keysAt. used is true if a key has it then.
func (p *Plan) setLease(leases bucket, at *root, id int64, used bool) {
	l := p.log.leases[id]
	key := leaseKey(id)
	n := l.upTo(p.keysAt)
	state := leaseEvent{grants: used || !l.events[0].grants, ttl: unknownTTL}
	certain := used || l.usedBefore <= p.keysAt
	if n > 0 {
		state = l.events[n-1]
		certain = p.accepted(l.events[n-1])
	}

	switch {
	case n == 0 && !used && state.grants && l.upTo(at.index) == 0: // a client may revoke a lease that is already gone
		return
	case !certain && n == l.upTo(at.index): // the root knows better
		return
	case !certain:
		p.doubt("it is not known which leases existed at entry %d", p.keysAt)
	}

	if !state.grants {
		delete(leases, key)
	} else if leases[key] == nil || n > 1 {
		leases[key] = schema.Lease{ID: id, TTL: state.ttl}.Value()
	}
}
