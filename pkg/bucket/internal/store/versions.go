package store

import (
	"context"
	"errors"
	"io"
)

// ErrNoVersions is returned if a store keeps no versions of its objects, or does not return them to this user.
var ErrNoVersions = errors.New("the backup storage returns no earlier versions")

// Version is a version of an object.
type Version struct {
	Entry
	ID      string
	Tag     string // versions of an object with the same tag have the same content; "": unknown
	Deleted bool   // the object was deleted then; this version has no content
	// SoftDeleted is true if the store has the content, but returns it only after a request that changes the store. The
	// bucket then has a method Undelete(ctx, name) error.
	SoftDeleted bool
}

// Versioned is a bucket in a store that may keep the versions of objects that were overwritten or deleted.
type Versioned interface {
	Bucket
	// Versions returns all versions of the objects directly in folder, the newest first for each object, and the
	// folders. They are sorted by name.
	Versions(ctx context.Context, folder string) ([]Version, error)
	// GetVersion reads a version of an object. The caller must close it.
	GetVersion(ctx context.Context, name, id string) (io.ReadCloser, error)
	// MakeCurrent stores a version of an object again, as its newest version. All others remain.
	MakeCurrent(ctx context.Context, name, id string) error
}
