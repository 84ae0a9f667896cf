package proof

import "slices"

// HashMemory keeps hashes between the rounds of a check, because a member applies no writes while it hashes its data.
type HashMemory struct {
	members     []string
	hashes      []Hash
	pause, left int // rounds between two attempts, and until the next one
}

// maxPause is the largest number of rounds between two attempts.
const maxPause = 60

// Hashes returns the result of compute, or an earlier result for the same members. If the hashes are equal, it does
// not compute them again. Otherwise it tries again in the next round, because a compaction may have interfered, and
// then less and less often. m may be nil.
func (m *HashMemory) Hashes(members []string, compute func() []Hash) []Hash {
	if m == nil {
		return compute()
	}

	differs := func(h Hash) bool { return !h.Comparable(m.hashes[0]) || h.Hash != m.hashes[0].Hash }
	switch {
	case len(m.hashes) == 0 || !slices.Equal(members, m.members):
		*m = HashMemory{members: members, hashes: compute()}
	case !slices.ContainsFunc(m.hashes, differs):
	case m.left > 0:
		m.left--
	default:
		m.pause = min(4*m.pause+3, maxPause)
		m.hashes = compute()
		m.left = m.pause
	}
	return m.hashes
}
