package task

// LowerPriorityUnless is like LowerPriority, but does nothing for urgent work.
func LowerPriorityUnless(urgent bool) (end func()) {
	if urgent {
		return func() {}
	}
	return LowerPriority()
}
