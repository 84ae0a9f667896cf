package logcheck

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/internal/db/logentry"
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
	revocation position // last entry that may have revoked any lease
	reopened   position // last entry that may have ended an alarm or the authentication

	mayDelete   map[span]*demand // last entry that may have deleted a range
	wouldDelete map[span]*demand // last entry that would delete a range in the final state
	written     map[write]puts   // by any branch of any applied entry
	shapes      map[shape]bool   // of these puts
	requested   map[int64]bool   // revisions at which any entry asks for a compaction
	authChanges []entry
}

func newComparison(final *state) *comparison {
	return &comparison{
		state: final, mayDelete: map[span]*demand{}, wouldDelete: map[span]*demand{}, written: map[write]puts{},
		shapes: map[shape]bool{}, requested: map[int64]bool{},
	}
}

// add adds the next entry of the log. etcd 3.4 stores its consistent index together with changes of keys, so its
// database may contain all other effects of later entries.
func (c *comparison) add(e entry) {
	c.now++
	r := e.request
	ops := logentry.Operations(r)
	if len(ops) > 0 {
		c.writeTerm = e.term
	}
	if logentry.ChangesAuth(r) {
		c.authChanges = append(c.authChanges, e)
	}
	var d *demand
	if e.certain && !e.later && c.refusals.accepts(r, ops, len(c.authChanges)) {
		d = &demand{at: c.now, index: e.index}
	}
	switch {
	case e.later && !c.ahead && (r.LeaseGrant != nil || r.LeaseRevoke != nil):
	case r.LeaseGrant != nil:
		c.grant(r.LeaseGrant, d)
	case r.LeaseRevoke != nil:
		c.revoke(r.LeaseRevoke.ID, d)
	case r.Compaction != nil && r.Compaction.Revision <= c.compacted:
		c.compaction = c.now
		c.requested[r.Compaction.Revision] = true
	case r.AuthDisable != nil, r.Alarm.GetAction() == pb.AlarmRequest_DEACTIVATE:
		c.reopened = c.now
	}
	logentry.EachOperation(ops, nil, func(op *pb.RequestOp, conditions []*pb.Compare) {
		if put := op.GetRequestPut(); put != nil {
			c.mayPut(put, logentry.ExpectedRevision(conditions, put.Key), e.later)
		} else if del := op.GetRequestDeleteRange(); del != nil && !e.later {
			c.mayRemove(del, logentry.ExpectedRevision(conditions, del.Key))
		}
	})
	if d != nil {
		c.demandChanges(ops, d)
	}
}

// grant adds an entry that grants a lease. d is nil if etcd may have refused it.
func (c *comparison) grant(r *pb.LeaseGrantRequest, d *demand) {
	if l := c.lease(r.ID); l.exists {
		l.settled = c.now
	} else if d != nil && r.ID != 0 && r.TTL <= logentry.MaxLeaseTTL {
		l.demand = d
	}
}

// revoke adds an entry that revokes a lease. d is nil if etcd may have refused it.
func (c *comparison) revoke(id int64, d *demand) {
	l := c.lease(id)
	l.revoked = c.now
	c.revocation = c.now
	if d != nil {
		l.emptied = d
	}
	if !l.exists {
		l.settled = c.now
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
		d.given = append(d.given, &l.subject)
	}
	if put.IgnoreValue || put.IgnoreLease {
		k := c.key(put.Key)
		can = can && k.exists()
		d.given = append(d.given, &k.subject)
	}
	return can
}
