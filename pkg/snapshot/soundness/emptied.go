package soundness

// Loss is how keys have disappeared between two states. Its value n means that a large cluster counts as emptied if less
// than one n-th of its keys is left.
type Loss int64

// The kinds of a loss. A gradual one must be the largest, because a namespace, whose keys are deleted one by one, can be
// most of a cluster.
const (
	Unobserved Loss = 2  // the changes between the two states are not known
	Sudden     Loss = 3  // the keys were deleted in a few transactions
	Gradual    Loss = 10 // the keys were deleted in many transactions
)

// Empties reports whether so few keys are left that the user probably wants the earlier state. Only keys without a lease
// count, because an expiry is not a loss. A small cluster must lose nine tenths of them, and it may shrink gradually.
func (l Loss) Empties(before, now int64) bool {
	now = max(0, now) // a count from changes is too low if keys have lost their lease
	lost := before - now
	few := int64(9)
	if l == Gradual {
		few = 25
	}
	mostLost := lost >= few && now*10 <= before
	manyLost := lost >= 400 && now*int64(l) < before
	return mostLost || manyLost
}
