package savefile

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
)

// InTempDir creates a file in TMPDIR for an uncompressed snapshot. The caller must call Discard in the end.
func InTempDir() (*scratch.File, error) {
	return scratch.NewFile(filepath.Join(os.TempDir(), "etcd-snapshot.db"))
}

// WorkDir returns the directory for a snapshot of size bytes that is then passed to Move; 0 means that the size is
// unknown. That is the target's directory, or TMPDIR if the former may only have room for compressed files.
func (t Target) WorkDir(size int64) string {
	if t.Compressed() {
		if probe := t.inTempDir(size); probe != nil {
			probe.Discard()
			return os.TempDir()
		}
	}
	return filepath.Dir(t.Path)
}

// Explain adds a hint to err, if there is no room for the uncompressed copy of a compressed file.
func (t Target) Explain(err error) error {
	if t.Compressed() && errors.Is(err, durable.ErrNoSpace) && !errors.Is(err, ErrKept) {
		return hint.New(err, "the snapshot is checked uncompressed: free some space, or set TMPDIR to a directory with enough space for it")
	}
	return err
}

// inTempDir creates a file in TMPDIR for an uncompressed copy of size bytes. It returns nil if the copy belongs into the
// target's directory, or cannot be written to TMPDIR.
func (t Target) inTempDir(size int64) *scratch.File {
	if !t.prefersTempDir(size) {
		return nil
	}
	file, err := InTempDir()
	if err != nil {
		return nil
	}
	if file.Begin(size) != nil {
		file.Discard()
		return nil
	}
	return file
}

// prefersTempDir reports whether the target's directory may be too small for both a compressed file and its uncompressed
// copy. If the size is unknown, it reports whether TMPDIR has more free space.
func (t Target) prefersTempDir(size int64) bool {
	free, _, err := durable.Space(filepath.Dir(t.Path))
	if err != nil {
		return false
	}
	if size > 0 {
		return free < 2*size
	}
	inTempDir, _, err := durable.Space(os.TempDir())
	return err == nil && free < inTempDir
}
