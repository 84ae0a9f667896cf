// Package yamledit reads YAML and JSON as Kubernetes does. It can replace a string in a file without changing
// any other byte: comments, order, quotes, line endings and anchors remain.
//
// It parses each text with two libraries: the library of Kubernetes determines the values, the second library
// only their positions. After a replacement, it parses the new text. If not exactly one value has changed, it
// returns an error.
package yamledit

import "errors"

var (
	// ErrSyntax is returned for a text that Kubernetes cannot parse.
	ErrSyntax = errors.New("malformed document")
	// ErrShared is returned for a value that an alias also uses, so that replacing it would change more than
	// one value.
	ErrShared = errors.New("value is shared by an anchor")
	// ErrStyle is returned for a value that cannot be replaced because of the way it is written.
	ErrStyle = errors.New("value cannot be replaced in place")
	// ErrValue is returned for a new value that is empty or has invisible characters.
	ErrValue = errors.New("not a plain string")
)
