package repair

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Leases, users and permissions have equal sizes, so a torn page of them is often valid. Another root of the same file is a
// witness: the log must explain each difference between the two.

// witnessed returns the buckets that are compared.
func witnessed() []string {
	return []string{schema.LeaseBucket, schema.AuthUsersBucket, schema.AuthRolesBucket}
}

// property is a part of a lease, user or role that a request sets. Without a part, it is the entry itself, whose value is
// the time of a lease or the password of a user.
type property struct {
	bucket, key string
	part        string // a role of a user, or the keys of a permission
}

// setting is an entry of the log that gives a property a value, unless etcd has refused it.
type setting struct {
	index uint64
	value string
}

// The values of a property.
const (
	absent   = ""
	anyValue = "?"
	present  = "=" // the beginning of all other values
)

// highestMinTTL is the time in seconds to which etcd raises a short lease, with the longest election timeout.
const highestMinTTL = 75

func ttlValue(ttl int64) string       { return present + strconv.FormatInt(max(ttl, highestMinTTL), 10) }
func keysPart(key, end []byte) string { return fmt.Sprintf("%q %q", key, end) }

// passwordValue returns the password that a request stores. Before etcd 3.5, each member computes its own hash.
func passwordValue(encoded string) string {
	if hash, _ := base64.StdEncoding.DecodeString(encoded); len(hash) > 0 {
		return present + string(hash)
	}
	return anyValue
}

// addSetting records the property that a request sets.
func (s *summary) addSetting(index uint64, r *pb.InternalRaftRequest) {
	const leases, users, roles = schema.LeaseBucket, schema.AuthUsersBucket, schema.AuthRolesBucket
	set := func(bucket, key, part, value string) {
		p := property{bucket, key, part}
		s.settings[p] = append(s.settings[p], setting{index, value})
	}

	switch {
	case r.LeaseGrant != nil:
		set(leases, leaseKey(r.LeaseGrant.ID), "", ttlValue(r.LeaseGrant.TTL))
	case r.LeaseRevoke != nil:
		set(leases, leaseKey(r.LeaseRevoke.ID), "", absent)
	case r.AuthUserAdd != nil:
		set(users, r.AuthUserAdd.Name, "", passwordValue(r.AuthUserAdd.HashedPassword))
	case r.AuthUserChangePassword != nil:
		set(users, r.AuthUserChangePassword.Name, "", passwordValue(r.AuthUserChangePassword.HashedPassword))
	case r.AuthUserDelete != nil:
		set(users, r.AuthUserDelete.Name, "", absent)
	case r.AuthUserGrantRole != nil:
		set(users, r.AuthUserGrantRole.User, r.AuthUserGrantRole.Role, present)
	case r.AuthUserRevokeRole != nil:
		set(users, r.AuthUserRevokeRole.Name, r.AuthUserRevokeRole.Role, absent)
	case r.AuthRoleAdd != nil:
		set(roles, r.AuthRoleAdd.Name, "", present)
	case r.AuthRoleDelete != nil:
		set(roles, r.AuthRoleDelete.Role, "", absent)
	case r.AuthRoleGrantPermission != nil: // etcd can store several types for the same keys
		p := r.AuthRoleGrantPermission.Perm
		set(roles, r.AuthRoleGrantPermission.Name, keysPart(p.GetKey(), p.GetRangeEnd()), anyValue)
	case r.AuthRoleRevokePermission != nil:
		revoke := r.AuthRoleRevokePermission
		set(roles, revoke.Role, keysPart(revoke.Key, revoke.RangeEnd), absent)
	}
}

// parts returns the values of the properties in a valid entry, by their parts. v is nil for a missing entry.
func parts(bucket, key string, v []byte) map[string]string {
	all := map[string]string{}
	switch {
	case v == nil:
	case bucket == schema.LeaseBucket:
		lease, _ := schema.ParseLease([]byte(key), v)
		all[""] = ttlValue(lease.TTL)
	case bucket == schema.AuthUsersBucket:
		user, _ := logcheck.ParseUser([]byte(key), v)
		all[""] = present + string(user.Password)
		for _, role := range user.Roles {
			all[role] = present
		}
	default:
		role, _ := logcheck.ParseRole([]byte(key), v)
		types := map[string][]int{}
		for _, p := range role.KeyPermission {
			part := keysPart(p.Key, p.RangeEnd)
			types[part] = append(types[part], int(p.PermType))
			slices.Sort(types[part])
			all[part] = present + fmt.Sprint(types[part])
		}
		all[""] = present
	}
	return all
}

// canStore reports whether the setting can result in a value.
func (e setting) canStore(value string) bool {
	switch {
	case e.value == value:
		return true
	case e.value == absent, value == absent:
		return false
	}
	// A user without a password stores none, whatever a request has.
	return e.value == anyValue || value == present
}

// sets reports whether an entry after one index, up to another, can have given a property a value.
func (s *summary) sets(p property, value string, after, to uint64) bool {
	causes := []property{p}
	if value == absent && p.part != "" { // the deletion of the whole entry, or of a user's role
		causes = append(causes, property{p.bucket, p.key, ""}, property{schema.AuthRolesBucket, p.part, ""})
	}
	return slices.ContainsFunc(causes, func(cause property) bool {
		return slices.ContainsFunc(s.settings[cause], func(e setting) bool {
			return e.canStore(value) && e.index > after && e.index <= to
		})
	})
}

// explains reports whether the log explains the difference between an entry of a root and that of a witness. A later commit
// can have reused the page of the witness, also for a part of the bucket.
func (s *summary) explains(at *root, bucket, key string, own, other []byte) bool {
	if other == nil && !s.sets(property{bucket, key, ""}, present, 0, at.index) {
		return true
	}

	applied := at.index
	if at.mayBeAhead() && !s.putsWith(bucket, key, at.index) {
		applied = s.last
	}

	has := parts(bucket, key, own)
	wants := parts(bucket, key, other)
	for _, part := range slices.AppendSeq(slices.Collect(maps.Keys(has)), maps.Keys(wants)) {
		p := property{bucket, key, part}
		if has[part] != wants[part] && !s.sets(p, has[part], 0, applied) && !s.sets(p, wants[part], at.index, s.last) {
			return false
		}
	}
	return true
}

// mayBeAhead reports whether a root can have the effects of entries after its index, up to the next change of a key. That is so
// for etcd 3.4.
func (at *root) mayBeAhead() bool {
	cluster, _ := at.bucket(schema.ClusterBucket)
	return logcheck.MayBeAhead(at.term, string(cluster[schema.ClusterVersionKey]))
}

// putsWith reports whether a key belongs to a lease that a put without conditions uses after an entry, and before any revocation.
func (s *summary) putsWith(bucket, key string, after uint64) bool {
	if bucket != schema.LeaseBucket {
		return false
	}
	l := s.leases[int64(binary.BigEndian.Uint64([]byte(key)))]
	return l != nil && l.putBefore > after
}

// dispute compares own, a bucket of a root, with the same bucket of each witness. It describes a difference that the log does
// not explain, or returns "". It adds the entries to own that are missing without a reason.
func (s *summary) dispute(at *root, name string, own bucket, witnesses []*root) (text string) {
	for _, witness := range witnesses {
		if witness == at || witness.file != at.file || !s.continues(at) || !s.continues(witness) {
			continue
		}

		other, _ := witness.bucket(name)
		for _, key := range own.differences(other) {
			if s.explains(at, name, key, own[key], other[key]) {
				continue
			}
			text = "two commits disagree about " + describeEntry(name, key)
			if own[key] == nil {
				own[key] = other[key]
			}
		}
	}
	return text
}

// differences returns the sorted keys whose values differ, or that one bucket lacks.
func (b bucket) differences(other bucket) (keys []string) {
	for _, either := range []bucket{b, other} {
		for key := range either {
			if !bytes.Equal(b[key], other[key]) {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func describeEntry(bucket, key string) string {
	switch bucket {
	case schema.LeaseBucket:
		return fmt.Sprintf("the lease %x", key)
	case schema.AuthUsersBucket:
		return fmt.Sprintf("the user %.200q", key)
	}
	return fmt.Sprintf("the role %.200q", key)
}

// doubtDisputed adds a doubt if another root disputes b, a bucket of a root.
func (p *Plan) doubtDisputed(at *root, name string, b bucket) {
	if text := p.log.dispute(at, name, b, p.roots); text != "" {
		p.doubt("%s", text)
	}
}
