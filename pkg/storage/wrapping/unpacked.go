package wrapping

import (
	"context"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
)

// Unpacked is the decompressed content of a file. Its users share File, so they only call ReadAt.
type Unpacked struct {
	File  *os.File
	Info  fs.FileInfo   // of File
	Users *atomic.Int32 // the last one closes File
}

// Release ends one use of the copy.
func (c *Unpacked) Release() {
	if c.Users.Add(-1) == 0 {
		_ = c.File.Close() // its content is no longer needed
	}
}

type key struct{}

type cache struct {
	mu     sync.Mutex
	source fs.FileInfo // of the compressed file, before it was read
	kept   *Unpacked   // may be nil
}

// WithUnpackedCache returns a context in which KeepUnpacked has an effect. The caller has to call DropUnpacked.
func WithUnpackedCache(ctx context.Context) context.Context {
	return context.WithValue(ctx, key{}, new(cache))
}

// KeepUnpacked replaces the kept copy by a copy of the file source.
func KeepUnpacked(ctx context.Context, source fs.FileInfo, next *Unpacked) {
	c, set := ctx.Value(key{}).(*cache)
	if !set {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if next != nil {
		next.Users.Add(1)
	}
	if c.kept != nil {
		c.kept.Release()
	}
	c.source = source
	c.kept = next
}

// DropUnpacked releases the kept copy.
func DropUnpacked(ctx context.Context) { KeepUnpacked(ctx, nil, nil) }

// FindUnpacked returns the copy of the file at path, or nil if there is none or the file has changed. The caller has to call Release.
func FindUnpacked(ctx context.Context, path string) *Unpacked {
	c, set := ctx.Value(key{}).(*cache)
	if !set {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept == nil || !unchanged(path, c.source) {
		return nil
	}
	c.kept.Users.Add(1)
	return c.kept
}

func unchanged(path string, before fs.FileInfo) bool {
	now, err := os.Stat(path)
	if err != nil || !os.SameFile(now, before) {
		return false
	}
	return now.Size() == before.Size() && now.ModTime().Equal(before.ModTime())
}
