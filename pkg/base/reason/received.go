package reason

import (
	"fmt"
	"slices"
)

// Received returns an error with the reasons that another process has printed in the JSON of its error, or nil if
// that error has none. errors.Is finds the sentinels with these reasons in it. message is only used to recognize
// a program that has no protocol number.
func Received(first Code, causes []Code, message string) error {
	if message == refusedProtocol {
		first = OtherProtocol
	}
	if first == "" || first == Other {
		return nil
	}
	return &received{append([]Code{first}, causes...)}
}

type received struct{ codes []Code }

func (r *received) Error() string { return fmt.Sprintf("reasons from another process: %q", r.codes) }

// Is reports whether target is a sentinel with one of the reasons.
func (r *received) Is(target error) bool {
	sentinel, ok := target.(*coded)
	return ok && slices.Contains(r.codes, sentinel.code)
}

// IsLocal is like errors.Is for a sentinel, but ignores the reasons from other processes.
func IsLocal(err, sentinel error) bool {
	for wrapped := range tree(err) {
		if _, remote := wrapped.(*received); remote {
			continue
		}
		if wrapped == sentinel {
			return true
		}
		if e, ok := wrapped.(interface{ Is(error) bool }); ok && e.Is(sentinel) {
			return true
		}
	}
	return false
}
