package logcheck

import (
	"fmt"
	"math"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// etcd 3.4 stores its consistent index together with changes of keys. So its database may contain the other effects of
// later entries, up to the first entry that changes a key. This file finds that entry. An entry after it cannot explain
// why the database lacks a change. For example, the log has "grant 7", "put a with lease 7" and "revoke 7". If the
// consistent index is before the put, the database must have the lease.

// MayBeAhead reports whether a database can contain the effects of entries after its consistent index, as those of etcd 3.4 can.
func MayBeAhead(term uint64, clusterVersion string) bool {
	return term == 0 || strings.HasPrefix(clusterVersion, "3.4.")
}

// lookahead describes the entries after the consistent index of a database that may be ahead.
type lookahead struct {
	after     uint64  // the database has certainly reached this entry
	keyChange *demand // first entry after it that has certainly changed a key; nil: none
	leaseLog  []laterLease
}

// laterLease is an entry after the consistent index that grants or revokes a lease.
type laterLease struct {
	at      position
	request *pb.InternalRaftRequest
}

// lookAhead adds the next entry of the log. accepted is the result of [refusals.accepts] for a certain entry.
func (c *comparison) lookAhead(e entry, accepted bool) {
	r := e.request
	if c.ahead.keyChange != nil && c.ahead.keyChange.at < c.reopened { // etcd may have refused it
		c.ahead.keyChange = nil
	}
	if c.ahead.keyChange == nil && accepted && e.later && e.index > c.ahead.after {
		if d := (&demand{at: c.now, index: e.index, later: true}); c.changesKey(r, d) {
			c.ahead.keyChange = d
		}
	}

	switch {
	case r.LeaseRevoke != nil:
		c.lease(r.LeaseRevoke.ID).granted = 0
	case r.LeaseGrant == nil:
		return
	case accepted && isValid(r.LeaseGrant):
		c.lease(r.LeaseGrant.ID).granted = c.now
	}

	if e.later {
		c.ahead.leaseLog = append(c.ahead.leaseLog, laterLease{c.now, r})
	}
}

// changesKey reports whether an accepted request certainly changes a key, if the keys are in their final state.
func (c *comparison) changesKey(r *pb.InternalRaftRequest, d *demand) bool {
	if r.LeaseRevoke != nil {
		l := c.lease(r.LeaseRevoke.ID)
		return l.used && c.isGranted(l)
	}
	changes, certain := c.run(datadir.Operations(r), d)
	return certain && slices.ContainsFunc(changes, func(op *pb.RequestOp) bool {
		del := op.GetRequestDeleteRange()
		return del == nil || len(del.RangeEnd) == 0 && c.key(del.Key).exists()
	})
}

// isGranted reports whether the entries so far prove that a lease exists.
func (c *comparison) isGranted(l *lease) bool { return l.granted > c.reopened }

// addReachedLeases adds the later grants and revocations that the database may contain. Call it after the last entry.
func (c *comparison) addReachedLeases() {
	if c.ahead == nil {
		return
	}
	for _, e := range c.ahead.leaseLog {
		if c.ahead.keyChange == nil || e.at < c.ahead.keyChange.at {
			c.changeLease(e.request, e.at, nil)
		}
	}
}

// checkExpiring returns an error if a key has a lease that the database lacks, and that a later entry revokes. That entry
// would have deleted the key, too.
func (c *comparison) checkExpiring() error {
	if c.ahead == nil {
		return nil
	}
	for _, e := range c.ahead.leaseLog {
		id := e.request.LeaseRevoke.GetID()
		if l := c.leases[id]; l != nil && l.used && !l.exists {
			return fmt.Errorf("it lacks the lease %016x, but has keys with it", id)
		}
	}
	return nil
}

// lastReached returns the last entry whose effects on users and roles the database may contain.
func (c *comparison) lastReached(applied uint64) uint64 {
	switch {
	case c.ahead == nil:
		return applied
	case c.ahead.keyChange == nil:
		return math.MaxUint64
	}
	return c.ahead.keyChange.index - 1
}
