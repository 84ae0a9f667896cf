// Package schema reads and writes the entries of etcd's database, for etcd 3.4 to 3.7: it names the buckets
// and meta keys, and encodes and decodes revision keys, key values, leases, alarms and members.
//
// It follows etcd's server/storage/schema (bucket.go and the files next to it),
// server/storage/mvcc/revision.go and api/mvccpb/kv.proto.
//
// lock.go makes restored data inaccessible until the restore is committed (I7). It enables etcd's
// authentication in the database, with one user that only the nodes of the restore use. So no API server can
// read or write the new data, not even one on a host that is not part of the restore.
//
// The password is not a secret, because the lock does not protect against attackers. It is the same for all
// restores, so that the databases of all members are identical. A copy of locked data must not keep the lock,
// because no restore would unlock it.
package schema

import "errors"

// ErrMalformed is returned for an entry that etcd would not have written.
var ErrMalformed = errors.New("malformed entry")

// Buckets, all at the top level of the database.
const (
	KeyBucket            = "key"             // revision key -> KeyValue
	MetaBucket           = "meta"            // the Meta keys below
	LeaseBucket          = "lease"           // lease ID, 8 bytes big endian -> leasepb.Lease
	AlarmBucket          = "alarm"           // AlarmMember -> nothing
	ClusterBucket        = "cluster"         // clusterVersion, downgrade
	MembersBucket        = "members"         // member ID in hex -> Member as JSON
	MembersRemovedBucket = "members_removed" // member ID in hex -> "removed"
	AuthBucket           = "auth"            // authEnabled, authRevision
	AuthUsersBucket      = "authUsers"
	AuthRolesBucket      = "authRoles"
)

// Keys of the meta bucket. Indices are 8 bytes big endian, compaction revisions
// are revision keys.
const (
	ConsistentIndexKey  = "consistent_index"
	TermKey             = "term"                // since 3.5
	ConfStateKey        = "confState"           // since 3.5, raftpb.ConfState as JSON
	ScheduledCompactKey = "scheduledCompactRev" // the last compaction that was requested
	FinishedCompactKey  = "finishedCompactRev"  // the last compaction that is complete
	StorageVersionKey   = "storageVersion"      // since 3.6, "3.6.0"
)

// Keys of the cluster and auth buckets.
const (
	ClusterVersionKey = "clusterVersion" // "3.7.0"
	DowngradeKey      = "downgrade"      // JSON
	AuthEnabledKey    = "authEnabled"    // one byte, 0 or 1
	AuthRevisionKey   = "authRevision"
)
