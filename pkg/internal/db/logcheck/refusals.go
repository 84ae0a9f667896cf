package logcheck

import (
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/schema"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// refusals contains the parts of the final state because of which etcd refuses entries: alarms and permissions.
type refusals struct {
	full, corrupt bool // the alarms NOSPACE and CORRUPT
	auth          snapshot.Auth
	roles         map[string][]string // by user
	writable      map[string][]span   // by role: the keys that it may read and write
}

func newRefusals(facts snapshot.Facts) refusals {
	r := refusals{auth: facts.Auth, roles: map[string][]string{}, writable: map[string][]span{}}
	for _, a := range facts.Alarms {
		r.full = r.full || a.Alarm == pb.AlarmType_NOSPACE.String()
		r.corrupt = r.corrupt || a.Alarm == pb.AlarmType_CORRUPT.String()
	}
	return r
}

// addEntry adds an entry of the database, if it is a user or a role.
func (r *refusals) addEntry(bucket string, k, v []byte) (err error) {
	switch bucket {
	case schema.AuthUsersBucket:
		var user authpb.User
		err = proto.Unmarshal(v, &user)
		r.roles[string(k)] = user.Roles
	case schema.AuthRolesBucket:
		var role authpb.Role
		err = proto.Unmarshal(v, &role)
		for _, p := range role.KeyPermission {
			if p.PermType == authpb.Permission_READWRITE {
				r.writable[string(k)] = append(r.writable[string(k)], span{string(p.Key), string(p.RangeEnd)})
			}
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %.64q: %w", schema.ErrMalformed, k, err)
	}
	return nil
}

// accepts reports whether etcd has certainly accepted a request, unless a later entry has ended an alarm or the
// authentication. ops are the operations of the request.
func (r *refusals) accepts(request *pb.InternalRaftRequest, ops []*pb.RequestOp) bool {
	roles := r.roles[request.Header.GetUsername()]
	switch {
	case r.corrupt, r.full && request.DeleteRange == nil && request.LeaseRevoke == nil:
		return false
	case !r.auth.Enabled:
		return true
	case request.Header.GetAuthRevision() != r.auth.Revision: // users or roles have changed since then
		return false
	case slices.Contains(roles, "root"):
		return true
	}
	return len(ops) > 0 && r.permits(roles, ops)
}

// permits reports whether the roles certainly allow all operations, in all branches.
func (r *refusals) permits(roles []string, ops []*pb.RequestOp) bool {
	permitted := true
	need := func(from, to []byte) {
		wanted := span{string(from), string(to)}
		permitted = permitted && slices.ContainsFunc(roles, func(role string) bool {
			return slices.ContainsFunc(r.writable[role], wanted.within)
		})
	}
	eachOperation(ops, nil, func(op *pb.RequestOp, _ []*pb.Compare) {
		switch op := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			need(op.RequestRange.Key, op.RequestRange.RangeEnd)
		case *pb.RequestOp_RequestDeleteRange:
			need(op.RequestDeleteRange.Key, op.RequestDeleteRange.RangeEnd)
		case *pb.RequestOp_RequestPut:
			need(op.RequestPut.Key, nil)
			permitted = permitted && op.RequestPut.Lease == 0 // a lease needs permissions for all keys that it had
		case *pb.RequestOp_RequestTxn:
			for _, condition := range op.RequestTxn.Compare {
				need(condition.Key, condition.RangeEnd)
			}
		}
	})
	return permitted
}

// within reports whether s has any keys, and all of them are in outer.
func (s span) within(outer span) bool {
	if s.to == toEnd {
		return outer.from <= s.from && outer.to == toEnd
	}
	return outer.from <= s.from && s.from < s.end() && (outer.to == toEnd || s.end() <= outer.end())
}

// end returns the first key after a span that does not reach to the end.
func (s span) end() string {
	if s.to == "" { // a single key
		return s.from + "\x00"
	}
	return s.to
}
