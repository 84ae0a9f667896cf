package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Member is a value of the members bucket, with its fields in etcd's order.
type Member struct {
	ID         uint64   `json:"id"`
	PeerURLs   []string `json:"peerURLs"`
	IsLearner  bool     `json:"isLearner,omitempty"`
	Name       string   `json:"name,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
}

// ParseMember reads an entry of the members bucket.
func ParseMember(k, v []byte) (Member, error) {
	var m Member
	if err := unmarshal(v, &m); err != nil {
		return Member{}, fmt.Errorf("%w: member %s: %w", ErrMalformed, clip(k), err)
	}
	if string(k) != MemberKey(m.ID) {
		return Member{}, fmt.Errorf("%w: member %x is stored under key %q", ErrMalformed, m.ID, clip(k))
	}
	return m, nil
}

// MemberKey returns the key of a member in the buckets members and members_removed.
func MemberKey(id uint64) string { return fmt.Sprintf("%x", id) }

// ParseMemberKey returns the member ID in a key of the buckets members and members_removed.
func ParseMemberKey(k []byte) (id uint64, err error) {
	if id, err = strconv.ParseUint(string(k), 16, 64); err != nil || MemberKey(id) != string(k) {
		return 0, fmt.Errorf("%w: %q is not a member ID", ErrMalformed, clip(k))
	}
	return id, nil
}

// Label returns a name for the member that [Member.Is] accepts: its name or, if the database does not contain
// one, the host of its first peer URL or else its ID.
func (m Member) Label() string {
	host := ""
	if len(m.PeerURLs) > 0 {
		host = notation.HostOf(m.PeerURLs[0])
	}
	return cmp.Or(m.Name, host, MemberKey(m.ID))
}

// Is reports whether word identifies the member: by its name, its ID, a peer URL or the host of a peer URL.
func (m Member) Is(word string) bool {
	byNameOrID := word == m.Name || strings.ToLower(word) == MemberKey(m.ID)
	return word != "" && (byNameOrID || slices.ContainsFunc(m.PeerURLs, func(u string) bool { return word == u || word == notation.HostOf(u) }))
}

// ConfState contains the IDs of Raft's voters and learners. It is a value of the meta bucket since etcd 3.5.
// It has the fields of raftpb.ConfState, except those for a joint consensus, which etcd does not use.
type ConfState struct {
	Voters    []uint64 `json:"voters"`
	Learners  []uint64 `json:"learners,omitempty"`
	AutoLeave bool     `json:"auto_leave"`
}

// ParseConfState reads the confState key of the meta bucket.
func ParseConfState(v []byte) (ConfState, error) {
	var c ConfState
	if err := unmarshal(v, &c); err != nil {
		return ConfState{}, fmt.Errorf("%w: %s: %w", ErrMalformed, ConfStateKey, err)
	}
	return c, nil
}

// Has reports whether the member is a voter or a learner.
func (c ConfState) Has(id uint64) bool {
	return slices.Contains(c.Voters, id) || slices.Contains(c.Learners, id)
}

// Members returns the current members, with the correct IsLearner. listed are the entries of the members
// bucket, removed the IDs in members_removed. Only the names and URLs in listed are reliable:
//
//   - etcd 3.5.1 to 3.5.19 never overwrite an entry, so that a promoted learner is still listed as a
//     learner;
//   - a restore by etcdctl 3.4 leaves the entries of the old members next to those of the new ones,
//     which have the same addresses.
//
// After a restore by etcdutl, in contrast, c still has the members of the old cluster, and listed has the
// new ones. Members then returns listed: the membership has not changed since the restore, because any
// change would have overwritten c.
func (c ConfState) Members(listed []Member, removed []uint64) []Member {
	listed = slices.DeleteFunc(slices.Clone(listed), func(m Member) bool { return slices.Contains(removed, m.ID) && !c.Has(m.ID) })
	for _, id := range slices.Concat(c.Voters, c.Learners) {
		if !slices.Contains(removed, id) && !slices.ContainsFunc(listed, func(m Member) bool { return m.ID == id }) {
			return listed // c belongs to an earlier cluster
		}
	}
	members := WithoutReplaced(listed, c.Has)
	for i, m := range members {
		if c.Has(m.ID) {
			members[i].IsLearner = slices.Contains(c.Learners, m.ID)
		}
	}
	return members
}

// WithoutReplaced omits members that have a peer URL of a known member: etcd does not let two members have
// the same URL. known reports whether a member is known to be in the cluster.
func WithoutReplaced(listed []Member, known func(id uint64) bool) []Member {
	members := []Member{}
	for _, m := range listed {
		replaces := func(by Member) bool { return known(by.ID) && SharesURL(by.PeerURLs, m.PeerURLs) }
		if known(m.ID) || !slices.ContainsFunc(listed, replaces) {
			members = append(members, m)
		}
	}
	return members
}

// SharesURL reports whether two lists have a URL in common.
func SharesURL(a, b []string) bool {
	return slices.ContainsFunc(a, func(u string) bool { return slices.Contains(b, u) })
}
