package logcheck

import (
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// write is a put, with the hash of its value.
type write struct {
	key                    *key
	value                  uint64 // 0 if keepsValue is set
	lease                  int64  // 0 if keepsLease is set
	keepsValue, keepsLease bool
}

// shape is a put without the bytes of its value. A torn page can change these, but not their number.
type shape struct {
	key        *key
	size       int
	keepsValue bool
}

func (c *comparison) writeOf(k *key, put *pb.PutRequest) write {
	return write{key: k, value: c.hash(put.Value), lease: put.Lease}.keeping(put.IgnoreValue, put.IgnoreLease)
}

// keeping returns w with etcd's options ignore_value and ignore_lease.
func (w write) keeping(value, lease bool) write {
	if value {
		w.value = 0
		w.keepsValue = true
	}
	if lease {
		w.lease = 0
		w.keepsLease = true
	}
	return w
}

// results reports whether w can have resulted in record i of its key.
func (w write) results(i int) bool {
	causes := w.key.causes(i)
	return slices.Contains(causes[:], w)
}

// causes returns the puts that can have resulted in record i. Some of them may be equal.
func (k *key) causes(i int) [4]write {
	r := k.records[i]
	before := k.records[max(0, i-1)] // if the record before is compacted, it may have been the same
	value := r.version > 1 && before.value == r.value
	lease := r.version > 1 && before.lease == r.lease
	w := write{key: k, value: r.value, lease: r.lease}
	return [4]write{w, w.keeping(value, false), w.keeping(false, lease), w.keeping(value, lease)}
}

// claim marks the record that a put has written if its key had the revision expected.
func (c *comparison) claim(w write, put *pb.PutRequest, expected int64) {
	k := w.key
	i := k.successor(expected)
	if i < 0 || int(k.records[i].size) != len(put.Value) {
		return
	}
	k.records[i].claimed = true
	// Many clients try to create the same key at each start. An object of Kubernetes gets a new UID each time.
	unique := expected > 0 || schema.IsObject(put.Value)
	if unique && !w.keepsValue && w.results(i) {
		k.records[i].witnessed = true
	}
}

// successor returns the index of the put that may have replaced a revision of the key, or -1. For revision 0, that is
// the last creation.
func (k *key) successor(revision int64) int {
	if revision == 0 && k.exists() {
		if i := k.after(k.last().create - 1); i < len(k.records) && k.records[i].version == 1 {
			return i
		}
	}
	i := k.after(revision)
	switch {
	case i == len(k.records), k.records[i].deletion, revision < k.records[i].create:
		return -1
	case i > 0 && k.records[i-1].revision != revision:
		return -1
	}
	return i
}

// witnesses is the number of revisions with an exactly fitting transaction after which the log counts as their origin.
// A log that only has conditional writes proves nothing by itself, because all of them may have failed. One exact fit
// can be a request that a client has repeated just when the log began.
const witnesses = 4

// checkValues returns an error if a value differs from the log. Otherwise it returns the first revision that it has
// compared, or 0. The log has written all revisions from proven on.
func (c *comparison) checkValues(proven int64, sinceEmpty bool) (from int64, err error) {
	witnessed := c.witnessed()
	first := int64(noRevision)
	if sinceEmpty {
		witnessed = 1
	}

	for _, k := range c.keys {
		for i, r := range k.records {
			fits := r.claimed || c.shapes[shape{key: k, size: int(r.size)}] || c.keepsValue(k)
			witnessedWrite := fits && r.revision > witnessed
			covered := r.revision >= proven || witnessedWrite
			if covered && !r.deletion && r.revision < first && !c.explains(k, i) {
				first = r.revision
				err = fmt.Errorf("no entry has the value of the key %.200q at revision %d", k.name, r.revision)
			}
		}
	}

	if from = min(proven, witnessed); from == noRevision {
		return 0, err
	}
	return max(from, c.lastInherited()+1), err
}

// keepsValue reports whether a put of a key has ignore_value.
func (c *comparison) keepsValue(k *key) bool { return c.shapes[shape{key: k, keepsValue: true}] }

// lastInherited returns the last revision at which ignore_value may have kept a value that neither the database nor the
// log still has, or 0.
func (c *comparison) lastInherited() (revision int64) {
	logged := map[*key]bool{}
	for w := range c.written {
		if c.keepsValue(w.key) && len(w.key.records) > 0 {
			logged[w.key] = logged[w.key] || w.value == w.key.records[0].value
		}
	}
	for k, found := range logged {
		if !found && k.records[0].version > 1 {
			revision = max(revision, k.records[0].revision)
		}
	}
	return revision
}

// explains reports whether any put in the log can have resulted in record i of a key.
func (c *comparison) explains(k *key, i int) bool {
	causes := k.causes(i)
	return slices.ContainsFunc(causes[:], func(w write) bool { return c.written[w].count > 0 })
}

// witnessed returns the revision of the last necessary witness, or noRevision if there are too few.
func (c *comparison) witnessed() int64 {
	var revisions []int64
	for _, k := range c.keys {
		for _, r := range k.records {
			if r.witnessed {
				revisions = append(revisions, r.revision)
			}
		}
	}
	slices.Sort(revisions)
	if revisions = slices.Compact(revisions); len(revisions) < witnesses {
		return noRevision
	}
	return revisions[witnesses-1]
}
