package logcheck

import (
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// refusals contains the parts of the final state because of which etcd refuses entries: alarms and permissions.
type refusals struct {
	full, corrupt bool // the alarms NOSPACE and CORRUPT
	auth          snapshot.Auth
	users         map[string]*authpb.User
	roles         map[string]*authpb.Role
	writable      map[string][]span // by role: the keys that it may read and write

	// periods has the revision of users and roles before each entry that changes them; 0: not known.
	periods []uint64
	highest uint64 // revision in any header so far
}

func newRefusals(facts snapshot.Facts) refusals {
	r := refusals{
		auth: facts.Auth, users: map[string]*authpb.User{}, roles: map[string]*authpb.Role{}, writable: map[string][]span{},
	}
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
		r.users[string(k)], err = ParseUser(k, v)
	case schema.AuthRolesBucket:
		r.roles[string(k)], err = ParseRole(k, v)
		for _, p := range r.roles[string(k)].KeyPermission {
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

// addPeriod adds the next entry of the log. Each request has the revision of users and roles that its client knew, and
// etcd refuses it if that is outdated. A client then repeats it with the current one. So the revision of a change counts as
// current unless an earlier request has a higher one.
func (r *refusals) addPeriod(e entry) {
	revision := e.request.Header.GetAuthRevision()
	r.highest = max(r.highest, revision)
	if revision < r.highest {
		revision = 0
	}
	if datadir.ChangesAuth(e.request) {
		r.periods = append(r.periods, revision)
	}
}

// accepts reports whether etcd has certainly accepted a request, unless a later entry has ended an alarm or the
// authentication. ops are the operations of the request, and period is the number of changes of users and roles before it.
func (r *refusals) accepts(request *pb.InternalRaftRequest, ops []*pb.RequestOp, period int) bool {
	roles := r.users[request.Header.GetUsername()].GetRoles()
	switch {
	case r.corrupt:
		return false
	case r.full && request.DeleteRange == nil && request.LeaseRevoke == nil:
		return false
	case !r.auth.Enabled:
		return true
	case request.Header.GetAuthRevision() != r.auth.Revision: // users or roles have changed since then, but root may do everything
		current := period < len(r.periods) && r.periods[period] > 0 && request.Header.GetAuthRevision() == r.periods[period]
		return current && request.Header.GetUsername() == "root"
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

	datadir.EachOperation(ops, nil, func(op *pb.RequestOp, _ []*pb.Compare) {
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
	if s.to == datadir.ToEnd {
		return outer.from <= s.from && outer.to == datadir.ToEnd
	}
	return outer.from <= s.from && s.from < s.end() && (outer.to == datadir.ToEnd || s.end() <= outer.end())
}

// end returns the first key after a span that does not reach to the end.
func (s span) end() string {
	if s.to == "" { // a single key
		return s.from + "\x00"
	}
	return s.to
}
