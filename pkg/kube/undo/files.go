package undo

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
)

const (
	// protected is how long a file stays however many there are. The first file of an incident may be the only copy of
	// the deleted objects, and the user may need many attempts.
	protected = time.Hour
	// mostOlder is the number of older files that stay until scratch.Retention has passed.
	mostOlder = 5
)

// NewHistoryPath creates the directory, and returns the path for a new file in it.
func NewHistoryPath() (string, error) {
	dir, err := secretpath.Undo.Create()
	if err != nil {
		return "", err
	}
	unique := strings.ToLower(rand.Text()[:4]) // for two commands in one second
	return filepath.Join(dir, "undo-etcd-"+notation.Stamp(time.Now())+"-"+unique+".db"), nil
}

// ExpireHistoryFiles removes old files. It ignores errors, because the next call tries again.
func ExpireHistoryFiles() {
	dir, err := secretpath.Undo.Path()
	if err != nil {
		return
	}
	scratch.Expire(dir, nil)

	entries, _ := os.ReadDir(dir) // sorted by the time in their names
	older := slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		info, err := e.Info()
		return err != nil || time.Since(info.ModTime()) < protected
	})
	for _, e := range older[:max(0, len(older)-mostOlder)] {
		_ = os.Remove(filepath.Join(dir, e.Name()))
	}
}

// RemoveHistoryFiles removes all files, and returns their paths.
func RemoveHistoryFiles() (removed []string, _ error) {
	dir, err := secretpath.Undo.Path()
	if err != nil { // NewHistoryPath has failed, too
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	errs := []error{err}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if err := os.RemoveAll(path); err != nil {
			errs = append(errs, err)
		} else {
			removed = append(removed, path)
		}
	}
	return removed, errors.Join(errs...)
}
