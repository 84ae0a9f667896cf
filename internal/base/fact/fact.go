// Package fact represents a value that may be unknown. Code that uses it must distinguish a value that
// does not exist from a value that could not be determined.
package fact

// Of is a fact: known, absent or unknown. The zero value is unknown.
type Of[T any] struct {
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

// Known returns a fact with a value.
func Known[T any](value T) Of[T] { return Of[T]{value: value, state: known} }

// Absent returns a fact that does not exist, and why this is certain.
func Absent[T any](why string) Of[T] { return Of[T]{state: absent, why: why} }

// Unknown returns a fact that could not be determined, and the reason.
func Unknown[T any](why string) Of[T] { return Of[T]{why: why} }

// Get returns the value, if it is known.
func (f Of[T]) Get() (value T, known bool) { return f.value, f.IsKnown() }

// IsKnown reports whether the fact has a value.
func (f Of[T]) IsKnown() bool { return f.state == known }

// IsAbsent reports whether the fact certainly has no value.
func (f Of[T]) IsAbsent() bool { return f.state == absent }

// IsUnknown reports whether the fact could not be determined.
func (f Of[T]) IsUnknown() bool { return f.state == unknown }

// Why returns the reason why the fact is absent or unknown.
func (f Of[T]) Why() string { return f.why }
