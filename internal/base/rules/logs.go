package rules

import "cmp"

// LogEnd is the last entry in the log of a member.
type LogEnd struct{ Term, Index uint64 }

// Compare orders two logs of one cluster as an election does: by their terms, and then by their lengths.
func (l LogEnd) Compare(other LogEnd) int {
	return cmp.Or(cmp.Compare(l.Term, other.Term), cmp.Compare(l.Index, other.Index))
}
