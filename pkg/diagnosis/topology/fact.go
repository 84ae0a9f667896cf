package topology

// Fact is a fact: known, absent or unknown. The zero value is unknown.
type Fact[T any] struct {
	value T
	state state
	why   string
}

type state int

const (
	unknown state = iota
	known
	absent
)

// knownFact returns a fact with a value.
func knownFact[T any](value T) Fact[T] { return Fact[T]{value: value, state: known} }

// absentFact returns a fact that does not exist, and why this is certain.
func absentFact[T any](why string) Fact[T] { return Fact[T]{state: absent, why: why} }

// unknownFact returns a fact that could not be determined, and the reason.
func unknownFact[T any](why string) Fact[T] { return Fact[T]{why: why} }

// Get returns the value, if it is known.
func (f Fact[T]) Get() (value T, known bool) { return f.value, f.IsKnown() }

// IsKnown reports whether the fact has a value.
func (f Fact[T]) IsKnown() bool { return f.state == known }

// IsAbsent reports whether the fact certainly has no value.
func (f Fact[T]) IsAbsent() bool { return f.state == absent }

// IsUnknown reports whether the fact could not be determined.
func (f Fact[T]) IsUnknown() bool { return f.state == unknown }

// Why returns the reason why the fact is absent or unknown.
func (f Fact[T]) Why() string { return f.why }
