package datadir

import (
	"bytes"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Operations returns a request for keys in the form of a branch of a transaction. It returns nil for other requests.
func Operations(r *pb.InternalRaftRequest) []*pb.RequestOp {
	switch {
	case r == nil:
	case r.Put != nil:
		return []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: r.Put}}}
	case r.DeleteRange != nil:
		return []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r.DeleteRange}}}
	case r.Txn != nil:
		return []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: r.Txn}}}
	}
	return nil
}

// EachOperation visits the operations of all branches, each with conditions that hold if it runs.
func EachOperation(ops []*pb.RequestOp, conditions []*pb.Compare, visit func(*pb.RequestOp, []*pb.Compare)) {
	for _, op := range ops {
		visit(op, conditions)
		if txn := op.GetRequestTxn(); txn != nil {
			EachOperation(txn.Success, txn.Compare, visit)
			EachOperation(txn.Failure, conditions, visit)
		}
	}
}

// anyRevision is the expected revision of a key if the conditions do not determine it.
const anyRevision = -1

// ExpectedRevision returns the revision that a key has if the conditions hold; 0: the key does not exist.
// It is negative if the conditions do not determine it.
func ExpectedRevision(conditions []*pb.Compare, name []byte) int64 {
	for _, c := range conditions {
		switch {
		case c.Result != pb.Compare_EQUAL, len(c.RangeEnd) > 0, !bytes.Equal(c.Key, name):
		case c.Target == pb.Compare_MOD:
			return c.GetModRevision()
		case c.Target == pb.Compare_CREATE && c.GetCreateRevision() == 0:
			return 0
		case c.Target == pb.Compare_VERSION && c.GetVersion() == 0:
			return 0
		}
	}
	return anyRevision
}

// ToEnd is the end of a range that has all later keys.
const ToEnd = "\x00"

// MaxLeaseTTL is the longest time for which etcd grants a lease, in seconds.
const MaxLeaseTTL = 9_000_000_000

// ChangesAuth reports whether a request changes users or roles, or turns the authentication on or off.
func ChangesAuth(r *pb.InternalRaftRequest) bool {
	users := r.AuthUserAdd != nil || r.AuthUserDelete != nil || r.AuthUserChangePassword != nil
	roles := r.AuthRoleAdd != nil || r.AuthRoleDelete != nil
	grants := r.AuthUserGrantRole != nil || r.AuthUserRevokeRole != nil ||
		r.AuthRoleGrantPermission != nil || r.AuthRoleRevokePermission != nil
	switches := r.AuthEnable != nil || r.AuthDisable != nil
	return users || roles || grants || switches
}
