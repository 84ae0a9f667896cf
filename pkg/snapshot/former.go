package snapshot

import "context"

// Open is OpenContext without a context.
func Open(path string) (*File, error) { return OpenContext(context.Background(), path) }
