package staticpod

import "errors"

var (
	// ErrSyntax is returned for a text that Kubernetes cannot parse.
	ErrSyntax = errors.New("malformed document")
	// ErrSharedValue is returned for a value that an alias also uses, so that replacing it would change more than
	// one value.
	ErrSharedValue = errors.New("value is shared by an anchor")
	// ErrStyle is returned for a value that cannot be replaced because of the way it is written.
	ErrStyle = errors.New("value cannot be replaced in place")
	// ErrValue is returned for a new value that is empty or has invisible characters.
	ErrValue = errors.New("not a plain string")
)
