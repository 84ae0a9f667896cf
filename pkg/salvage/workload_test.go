package salvage

import (
	"fmt"
	"math/rand/v2"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// workload draws requests for a few keys and leases, so that many of them collide and fail.
type workload struct {
	*rand.Rand
	revisionOf func(key []byte) int64 // 0: the key does not exist
	large      bool                   // values are unique, and some have several pages; otherwise, they repeat
}

func (w workload) key() []byte  { return fmt.Appendf(nil, "k%d", w.IntN(8)) }
func (w workload) lease() int64 { return 1 + w.Int64N(3) }

func (w workload) value() []byte {
	if w.large {
		return []byte("k8s\x00" + strings.Repeat(fmt.Sprintf("%016x", w.Uint64()), 1<<w.IntN(10)))
	}
	return fmt.Appendf(nil, "%d", w.IntN(3))
}

// end returns the end of a range, and mostly none.
func (w workload) end() []byte { return map[int][]byte{0: {0}, 1: w.key(), 2: w.key()}[w.IntN(10)] }

// mixed returns any request for keys and leases.
func (w workload) mixed() *pb.InternalRaftRequest {
	switch w.IntN(12) {
	case 0, 1:
		return &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: w.lease(), TTL: 3600}}
	case 2:
		return &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: w.lease()}}
	case 3:
		return &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: w.key(), RangeEnd: w.end()}}
	case 4, 5, 6:
		return &pb.InternalRaftRequest{Put: w.put(w.key())}
	case 7, 8:
		return w.kubernetes()
	}
	return &pb.InternalRaftRequest{Txn: w.txn()}
}

// kubernetes returns a request like those of an API server: it only succeeds if the key has a certain revision.
func (w workload) kubernetes() *pb.InternalRaftRequest {
	key := w.key()
	revision, op := w.revisionOf(key), putOp(&pb.PutRequest{Key: key, Value: w.value()})
	switch w.IntN(8) {
	case 0:
		revision--
	case 1:
		op = deleteOp(key, nil)
	}
	return swap(key, revision, op)
}

// swap returns a request that runs op if a key has a revision.
func swap(key []byte, revision int64, op *pb.RequestOp) *pb.InternalRaftRequest {
	is := &pb.Compare{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}
	return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Compare: []*pb.Compare{is}, Success: []*pb.RequestOp{op}}}
}

func putOp(put *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
}

func deleteOp(key, end []byte) *pb.RequestOp {
	request := &pb.DeleteRangeRequest{Key: key, RangeEnd: end}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: request}}
}

func (w workload) put(key []byte) *pb.PutRequest {
	put := &pb.PutRequest{Key: key, IgnoreValue: w.IntN(6) == 0, IgnoreLease: w.IntN(8) == 0}
	if !put.IgnoreValue {
		put.Value = w.value()
	}
	if !put.IgnoreLease && w.IntN(3) == 0 {
		put.Lease = w.lease()
	}
	return put
}

func (w workload) txn() *pb.TxnRequest {
	txn := &pb.TxnRequest{Success: w.branch(), Failure: w.branch()}
	for range w.IntN(3) {
		c := &pb.Compare{Key: w.key(), Result: pb.Compare_CompareResult(w.IntN(4))}
		if !w.large { // nothing shows whether a condition on a range has held
			c.RangeEnd = w.end()
		}
		switch c.Target = pb.Compare_CompareTarget(w.IntN(5)); c.Target {
		case pb.Compare_VERSION:
			c.TargetUnion = &pb.Compare_Version{Version: w.Int64N(3)}
		case pb.Compare_CREATE:
			c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: w.revisionOf(c.Key)}
		case pb.Compare_MOD:
			c.TargetUnion = &pb.Compare_ModRevision{ModRevision: w.revisionOf(c.Key) + w.Int64N(2)}
		case pb.Compare_VALUE:
			c.TargetUnion = &pb.Compare_Value{Value: w.value()}
			if w.large {
				c.Result = pb.Compare_NOT_EQUAL
			}
		case pb.Compare_LEASE:
			c.TargetUnion = &pb.Compare_Lease{Lease: w.Int64N(3)}
		}
		txn.Compare = append(txn.Compare, c)
	}
	return txn
}

func (w workload) branch() []*pb.RequestOp {
	key := w.key()
	switch w.IntN(6) {
	case 0:
		return []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: w.txn()}}}
	case 1:
		return []*pb.RequestOp{deleteOp(key, w.end())}
	case 2:
		return []*pb.RequestOp{putOp(w.put(key)), putOp(w.put([]byte("second")))}
	case 3:
		read := &pb.RangeRequest{Key: key, Revision: w.Int64N(2) << 60}
		return []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: read}}, putOp(w.put(key))}
	}
	return nil
}
