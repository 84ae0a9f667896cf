package fleet

import "strings"

// OnNode returns err with the name of a node in front, exactly once. Most errors of a transport already have it.
func OnNode(name string, err error) error { return nodeError{err, name} }

type nodeError struct {
	error
	node string
}

func (e nodeError) Error() string {
	return e.node + ": " + strings.TrimPrefix(e.error.Error(), e.node+": ")
}

func (e nodeError) Unwrap() error { return e.error }
