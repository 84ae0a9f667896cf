package topology

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// MaxHashedUnasked is the largest database, in bytes in use, for which commands compute hashes without a request by the
// user. A member applies no writes until it has read all of its keys. That takes 30 to 70 ms for 100 MB.
const MaxHashedUnasked = 64 << 20

// Hash is the hash of all keys of a member. Two hashes can be compared if both Revision and CompactRevision
// are equal.
type Hash struct {
	Member          string `json:"member"` // ID, hexadecimal
	Revision        int64  `json:"revision"`
	CompactRevision int64  `json:"compactRevision"`
	Hash            uint32 `json:"hash"`
	Error           string `json:"error,omitempty"`
}

// HashOf returns the hash of a member at a revision.
func HashOf(ctx context.Context, client *etcdclient.Client, endpoint, member string, revision int64) Hash {
	if h, ok := afterCompaction(ctx, client, endpoint, revision); ok {
		return Hash{Member: member, Revision: revision, CompactRevision: h.CompactRevision, Hash: h.Hash}
	}
	h, err := client.HashKV(ctx, endpoint, revision)
	return Hash{member, revision, h.CompactRevision, h.Hash, notation.ErrorField(err)}
}

// afterCompaction returns the latest hash of a member that was compacted at this revision, and has had no write since. For the revision
// itself, etcd returns a hash from before the compaction until it restarts. So the members could not be compared.
func afterCompaction(ctx context.Context, client *etcdclient.Client, endpoint string, revision int64) (etcdclient.KVHash, bool) {
	if compacted, err := client.Compacted(ctx, endpoint, revision-1); err != nil || !compacted {
		return etcdclient.KVHash{}, false
	}
	h, err := client.HashKV(ctx, endpoint, 0)
	return h, err == nil && h.Revision == revision
}

// HashesOfAll returns the hashes of all members at the endpoints of client, whose IDs are ids, in the same order.
// It uses the lowest revision of the members, because they apply writes while others are being hashed.
func HashesOfAll(ctx context.Context, client *etcdclient.Client, ids []string) (hashes []Hash) {
	states := client.Members(ctx)
	lowest := int64(0)
	for _, s := range states {
		if s.Err == nil && (lowest == 0 || s.Revision < lowest) {
			lowest = s.Revision
		}
	}

	for i, s := range states {
		if s.Err != nil {
			hashes = append(hashes, Hash{Member: ids[i], Error: s.Err.Error()})
			continue
		}
		hashes = append(hashes, HashOf(ctx, client, s.Endpoint, ids[i], lowest))
	}
	return hashes
}

// Comparable reports whether two hashes can be compared. They cannot if one member has compacted its history
// between them.
func (h Hash) Comparable(other Hash) bool {
	return h.Error == "" && other.Error == "" && h.Revision == other.Revision && h.CompactRevision == other.CompactRevision
}

// OddMembers returns the members whose data differs from that of a majority of all voters. If the data differs but no
// majority has the same, it is unknown which members are correct: then differ is true, and odd is empty.
func OddMembers(hashes []Hash, voters int) (odd []string, differ bool) {
	for _, h := range hashes {
		same := 0
		odd = nil
		for _, other := range hashes {
			switch {
			case !h.Comparable(other):
			case h.Hash == other.Hash:
				same++
			default:
				odd = append(odd, other.Member)
				differ = true
			}
		}

		if same >= safety.Majority(voters) {
			return slices.Clip(odd), differ
		}
	}
	return nil, differ
}
