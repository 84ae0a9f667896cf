package journal

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"
)

// TestUnreadable checks that a run is only called damaged if one of its files is missing or not a regular
// file, not if this machine could not read it: the hint for a damaged run is to move it away.
func TestUnreadable(t *testing.T) {
	t.Parallel()
	for err, damaged := range map[error]bool{
		fs.ErrNotExist: true, errNoFile: true, syscall.ELOOP: true, syscall.EISDIR: true,
		syscall.EMFILE: false, syscall.EIO: false, syscall.EACCES: false, syscall.ENOMEM: false, syscall.ESTALE: false,
	} {
		if got := unreadable(&fs.PathError{Op: "open", Path: "journal.jsonl", Err: err}); !errors.Is(got, err) || errors.Is(got, ErrCorrupt) != damaged {
			t.Errorf("%v: %v", err, got)
		}
	}
}
