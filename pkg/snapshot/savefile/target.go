// Package savefile writes the file of every save command. The file is compressed if its name says so. It appears, or
// replaces an older one, only after its database was read without an error, and it is on disk. It never replaces an
// intact snapshot that has better data, and data that may be corrupt never gets the name: see ErrKept.
//
// The source of a snapshot checks the SHA-256 while the bytes arrive, so this package only repeats that before it
// replaces a file. It reads the database from an uncompressed copy, and never unpacks its own result.
package savefile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Target is the file that a snapshot is saved to.
type Target struct {
	Path  string
	Force bool // replace an existing file, even if it is not empty

	Input  string // path of a snapshot that the new one is made from, and that is never replaced; "": none
	Member uint64 // ID of the member that the snapshot comes from; 0: not known

	// AllowCorrupt gives the name even to a snapshot that an alarm CORRUPT may concern. The user has accepted that, or
	// the file is not a backup.
	AllowCorrupt bool

	// NoDigest leaves Result.Converted nil, which saves a SHA-256 of the file.
	NoDigest bool
}

// Result describes a saved snapshot.
type Result struct {
	*snapshot.Status
	Converted *Digest // of the file, if the snapshot was compressed or unpacked; nil: the file has the bytes of its source
}

// Digest identifies the content of a file.
type Digest struct {
	Size   int64  // in bytes
	SHA256 string // hexadecimal
}

// Check returns an error if the file cannot be created or replaced, or if it is the input.
func (t Target) Check() error {
	if err := durable.CheckTarget(t.Path, t.mayReplace()); err != nil {
		return suggestForce(err)
	}
	if sameFile(t.Input, t.Path) {
		err := fmt.Errorf("%s would replace the snapshot that it is made from%.0w", t.Path, durable.ErrTarget)
		return hint.New(err, "give another name, because that snapshot is never changed")
	}
	return nil
}

// ErrDisk is returned if the file would be written below the mount point of a disk that is not mounted.
var ErrDisk = errors.New("cannot be saved")

// CheckDisk returns ErrDisk if a disk that is mounted later would hide the file at path. root is where this process finds
// the root directory of that path; "": at /.
func CheckDisk(ctx context.Context, root, path string) error {
	file, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	if err := disk.CheckOwnMounts(ctx, root, filepath.Dir(file)); err != nil {
		return hint.New(fmt.Errorf("%s %w: %w", path, ErrDisk, err), "save to another directory. Or, %s", hint.Of(err))
	}
	return nil
}

// Compressed reports whether the name of the file asks for compression.
func (t Target) Compressed() bool { return encoderFor(t.Path) != nil }

// mayReplace reports whether a file at the path may be replaced. An empty file, such as one from mktemp, is not a backup.
func (t Target) mayReplace() bool {
	if t.Force {
		return true
	}
	info, err := os.Lstat(t.Path)
	return err == nil && info.Mode().IsRegular() && info.Size() == 0
}

// replaces reports whether an existing file is going to be replaced by force.
func (t Target) replaces() bool {
	_, err := os.Lstat(t.Path)
	return t.Force && !errors.Is(err, os.ErrNotExist)
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

func suggestForce(err error) error {
	if errors.Is(err, durable.ErrExists) {
		return hint.New(err, "give another name, or replace it with: --force")
	}
	return err
}
