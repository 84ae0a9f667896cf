package rendezvous

// Address returns the address on which the node listens.
func (l *Listener) Address() string { return l.inner.Addr().String() }
