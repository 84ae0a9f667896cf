package logcheck

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// entry is a request in the log.
type entry struct {
	index   uint64
	term    uint64
	request *pb.InternalRaftRequest
	later   bool // it follows the consistent index of the database
	certain bool // it has not overwritten another entry, and was not overwritten
}

// position counts the requests in the order of the log's files, from 1. Unlike an index, it never repeats.
type position int

// subject is a key or a lease, with what the log shows about its final state.
type subject struct {
	settled position // last entry that may have given it its final state; 0: none
	demand  *demand  // last entry that would change its final state; nil: none
}

// demand is an entry that makes a change if certain subjects are in their final state.
type demand struct {
	at    position
	index uint64
	later bool // it follows the consistent index, so the leases may have had another state
	given []*subject
}

// span is the range of keys of a request, as etcd encodes it.
type span struct{ from, to string }

// comparison collects what the entries may have done, and what they would do to the final state.
type comparison struct {
	*state
	now       position
	writeTerm uint64 // of the last entry with operations on keys

	compaction position // last entry that may have compacted the database
	thinned    bool     // any entry may have compacted it, see Database.Thinned
	revocation position // last entry that may have revoked any lease
	reopened   position // last entry that may have ended an alarm or the authentication

	mayDelete   map[span]*demand // last entry that may have deleted a range
	wouldDelete map[span]*demand // last entry that would delete a range in the final state
	written     map[write]puts   // by any branch of any applied entry
	shapes      map[shape]bool   // of these puts
	requested   map[int64]bool   // revisions at which any entry asks for a compaction
	authChanges []entry
	ahead       *lookahead // nil: the database contains no effect of an entry after its consistent index
}

func newComparison(final *state) *comparison {
	return &comparison{
		state: final, mayDelete: map[span]*demand{}, wouldDelete: map[span]*demand{}, written: map[write]puts{},
		shapes: map[shape]bool{}, requested: map[int64]bool{},
	}
}

// add adds the next entry of the log.
func (c *comparison) add(e entry) {
	c.now++
	if c.thinned {
		c.compaction = c.now
	}

	r := e.request
	ops := datadir.Operations(r)
	if len(ops) > 0 {
		c.writeTerm = e.term
	}
	if datadir.ChangesAuth(r) {
		c.authChanges = append(c.authChanges, e)
	}

	accepted := e.certain && c.refusals.accepts(r, ops, len(c.authChanges))
	var d *demand
	if accepted && !e.later {
		d = &demand{at: c.now, index: e.index}
	}

	switch {
	case !e.later && (r.LeaseGrant != nil || r.LeaseRevoke != nil):
		c.changeLease(r, c.now, d)
	case r.Compaction != nil && r.Compaction.Revision <= c.compacted:
		c.compaction = c.now
		c.requested[r.Compaction.Revision] = true
	case r.AuthDisable != nil, r.Alarm.GetAction() == pb.AlarmRequest_DEACTIVATE:
		c.reopened = c.now
	}
	if c.ahead != nil {
		c.lookAhead(e, accepted)
	}

	datadir.EachOperation(ops, nil, func(op *pb.RequestOp, conditions []*pb.Compare) {
		if put := op.GetRequestPut(); put != nil {
			c.mayPut(put, datadir.ExpectedRevision(conditions, put.Key), e.later)
		} else if del := op.GetRequestDeleteRange(); del != nil && !e.later {
			c.mayRemove(del, datadir.ExpectedRevision(conditions, del.Key))
		}
	})
	if d != nil {
		c.demandChanges(ops, d)
	}
}

// changeLease adds an entry that grants or revokes a lease. d is nil if etcd may have refused it.
func (c *comparison) changeLease(r *pb.InternalRaftRequest, at position, d *demand) {
	if r.LeaseGrant != nil {
		c.grant(r.LeaseGrant, at, d)
	} else {
		c.revoke(r.LeaseRevoke.ID, at, d)
	}
}

func (c *comparison) grant(r *pb.LeaseGrantRequest, at position, d *demand) {
	if l := c.lease(r.ID); l.exists {
		l.settled = max(l.settled, at)
	} else if d != nil && isValid(r) {
		l.demand = d
	}
}

// isValid reports whether etcd can grant a lease with this ID and time.
func isValid(r *pb.LeaseGrantRequest) bool { return r.ID != 0 && r.TTL <= datadir.MaxLeaseTTL }

func (c *comparison) revoke(id int64, at position, d *demand) {
	l := c.lease(id)
	l.revoked = max(l.revoked, at)
	c.revocation = max(c.revocation, at)
	if d != nil {
		l.emptied = d
	}
	if !l.exists {
		l.settled = max(l.settled, at)
	} else if d != nil {
		l.demand = d
	}
}

// mayPut adds a put that only runs if its key has the revision expected.
func (c *comparison) mayPut(put *pb.PutRequest, expected int64, later bool) {
	k := c.key(put.Key)
	w := c.writeOf(k, put)
	c.claim(w, put, expected)
	if later {
		return
	}
	c.written[w] = puts{count: c.written[w].count + 1, lastTerm: c.writeTerm}
	k.inherits = k.inherits || put.IgnoreValue || put.IgnoreLease
	c.shapes[shape{k, len(put.Value), put.IgnoreValue}] = true
	k.removable = k.removable || put.Lease != 0 || put.IgnoreLease
	if k.exists() && expected < k.last().revision && w.results(len(k.records)-1) {
		k.settled = c.now
	}
}

// mayRemove adds a deletion that only runs if its first key has the revision expected.
func (c *comparison) mayRemove(del *pb.DeleteRangeRequest, expected int64) {
	if len(del.RangeEnd) > 0 {
		c.mayDelete[span{string(del.Key), string(del.RangeEnd)}] = &demand{at: c.now}
	} else if k := c.key(del.Key); !k.exists() && expected < max(k.last().revision, c.compacted) {
		k.settled = c.now
		k.removable = true
	}
}

// demandChanges records the changes that the operations of an entry would make in the final state.
func (c *comparison) demandChanges(ops []*pb.RequestOp, d *demand) {
	changes, certain := c.run(ops, d)
	if !certain {
		return
	}

	for _, op := range changes {
		put := op.GetRequestPut()
		del := op.GetRequestDeleteRange()
		switch {
		case put != nil:
			k := c.key(put.Key)
			k.demand = d
			if len(d.given) == 0 {
				k.puts = append(k.puts, d.at)
			}
		case len(del.RangeEnd) > 0:
			c.wouldDelete[span{string(del.Key), string(del.RangeEnd)}] = d
		case c.key(del.Key).exists():
			c.key(del.Key).demand = d
		}
	}
}

// run returns the puts and deletions that etcd would execute in the final state, and adds all that they depend on to
// d. certain is false if a condition is not known, or if an operation may fail, which cancels the whole entry.
func (c *comparison) run(ops []*pb.RequestOp, d *demand) (changes []*pb.RequestOp, certain bool) {
	for _, op := range ops {
		switch r := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			if r.RequestRange.GetRevision() != 0 { // it may have been compacted, or in the future
				return nil, false
			}
		case *pb.RequestOp_RequestDeleteRange:
			changes = append(changes, op)
		case *pb.RequestOp_RequestPut:
			if !c.canPut(r.RequestPut, d) {
				return nil, false
			}
			changes = append(changes, op)
		case *pb.RequestOp_RequestTxn:
			branch, known := c.branch(r.RequestTxn, d)
			inner, certain := c.run(branch, d)
			if !known || !certain {
				return nil, false
			}
			changes = append(changes, inner...)
		}
	}
	return changes, true
}

// branch returns the branch that a transaction takes in the final state, and adds the keys that decide it to d.
func (c *comparison) branch(txn *pb.TxnRequest, d *demand) (ops []*pb.RequestOp, known bool) {
	ops = txn.Success
	for _, condition := range txn.Compare {
		holds, known := c.evaluate(condition)
		if !known {
			return nil, false
		}
		d.given = append(d.given, &c.key(condition.Key).subject)
		if !holds {
			ops = txn.Failure
		}
	}
	return ops, true
}

// canPut reports whether the final state has the lease and the key that a put needs, and adds them to d.
func (c *comparison) canPut(put *pb.PutRequest, d *demand) bool {
	can := true
	if put.Lease != 0 {
		l := c.lease(put.Lease)
		can = l.exists
		if d.later {
			can = c.isGranted(l)
		}
		d.given = append(d.given, &l.subject)
	}

	if put.IgnoreValue || put.IgnoreLease {
		k := c.key(put.Key)
		can = can && k.exists()
		d.given = append(d.given, &k.subject)
	}
	return can
}
