// Package hashed passes the SHA-256 of a snapshot from the step that has computed it to later steps, because one hash takes
// seconds. With a context that does not come from this package, each step computes its own. Staging always does.
package hashed

import (
	"context"
	"encoding/hex"
	"hash"
	"sync"
)

// Sums has the hashes of a snapshot, in hexadecimal. "" means unknown.
type Sums struct {
	Database string // without the trailer
	File     string // with the trailer
}

type (
	pathKey  string
	notesKey struct{}
)

// Assume returns a context in which the snapshot at path is not hashed again. An earlier step must have computed the sums.
// A later change of the file is only noticed when it is transferred or staged.
func Assume(ctx context.Context, path string, s Sums) context.Context {
	return context.WithValue(ctx, pathKey(path), s)
}

// Assumed returns the sums that Assume has set for path.
func Assumed(ctx context.Context, path string) Sums {
	s, _ := ctx.Value(pathKey(path)).(Sums)
	return s
}

// WithNotes returns a context in which Finish stores its results for FileSum.
func WithNotes(ctx context.Context) context.Context {
	return context.WithValue(ctx, notesKey{}, new(sync.Map))
}

// Finish returns the sum of h, which has read a whole database, and notes the sum of its snapshot. h does not change.
func Finish(ctx context.Context, h hash.Hash) []byte {
	sum := h.Sum(nil)
	notes, wanted := ctx.Value(notesKey{}).(*sync.Map)
	original, possible := h.(hash.Cloner)
	if !wanted || !possible {
		return sum
	}
	if file, err := original.Clone(); err == nil {
		file.Write(sum)
		notes.Store(hex.EncodeToString(sum), hex.EncodeToString(file.Sum(nil)))
	}
	return sum
}

// FileSum returns the SHA-256 of the database with this sum and its trailer, or "" if Finish has not noted it.
func FileSum(ctx context.Context, database string) string {
	notes, set := ctx.Value(notesKey{}).(*sync.Map)
	if !set {
		return ""
	}
	noted, _ := notes.Load(database)
	sum, _ := noted.(string)
	return sum
}
