package wrapping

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

// AssumeSums returns a context in which the snapshot at path is not hashed again. An earlier step must have computed the sums.
// A later change of the file is only noticed when it is transferred or staged.
func AssumeSums(ctx context.Context, path string, s Sums) context.Context {
	return context.WithValue(ctx, pathKey(path), s)
}

// AssumedSums returns the sums that AssumeSums has set for path.
func AssumedSums(ctx context.Context, path string) Sums {
	s, _ := ctx.Value(pathKey(path)).(Sums)
	return s
}

// WithSumNotes returns a context in which FinishSum stores its results for FileSum.
func WithSumNotes(ctx context.Context) context.Context {
	return context.WithValue(ctx, notesKey{}, new(sync.Map))
}

// FinishSum returns the sum of h, which has read a whole database, and notes the sum of its snapshot. h does not change.
func FinishSum(ctx context.Context, h hash.Hash) []byte {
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

// FileSum returns the SHA-256 of the database with this sum and its trailer, or "" if FinishSum has not noted it.
func FileSum(ctx context.Context, database string) string {
	notes, set := ctx.Value(notesKey{}).(*sync.Map)
	if !set {
		return ""
	}
	noted, _ := notes.Load(database)
	sum, _ := noted.(string)
	return sum
}
