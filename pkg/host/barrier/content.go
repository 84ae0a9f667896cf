package barrier

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Layout is the kind of a directory: the path that it would have in a data directory.
type Layout string

// The layouts.
const (
	DataLayout   Layout = ""
	MemberLayout Layout = "member/"
	LogLayout    Layout = "member/wal/"
)

const (
	index  = `[0-9a-f]{16}`
	inSnap = `db|db\.tmp(\.\d+)?|tmp\d+|` + index + `\.snap\.db|` + index + `-` + index + `\.snap(\.broken)?`
	inLog  = `\d+\.tmp|` + index + `-` + index + `\.wal(\.broken|\.part|\.tmp)?`
)

var (
	// ofEtcd matches the paths in a data directory that etcd writes, or that a run writes in its place.
	ofEtcd = regexp.MustCompile(`^(member|proxy(\.part)?|(.*/)?\.touch|member/probe(/[ab])?` +
		`|member/snap(/(` + inSnap + `))?|member/wal(\.tmp|\.broken\.[\d.]+)?(/(` + inLog + `))?)$`)
	// neutral matches the names that belong to the file system, and the directories that runs create.
	neutral = regexp.MustCompile(`^lost\+found$|^\.etcd-restore|\.part-` + index + `$` +
		`|(^|-)(restored|old|replaced|files)-` + notation.RunIDForm + `(\.removed)?$`)
)

// Content lists the paths below a directory.
type Content struct {
	Foreign []string // a foreign directory is listed without its content
	Own     []string // etcd's; a directory follows its content, and is only listed if all of that is etcd's
}

// Read returns the content of a directory, which may be missing. It follows no links below the directory.
func (l Layout) Read(dir string) (c Content, err error) {
	_, err = c.add(dir, string(l))
	return c, err
}

// add adds the entries of a directory, and reports whether all of them are etcd's.
func (c *Content) add(dir, prefix string) (allOwn bool, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}

	allOwn = true
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		own := ofEtcd.MatchString(prefix + e.Name())
		switch {
		case own && e.IsDir():
			if own, err = c.add(path, prefix+e.Name()+"/"); err != nil {
				return false, err
			}
		case !own && !neutral.MatchString(e.Name()):
			c.Foreign = append(c.Foreign, path)
		}

		if own {
			c.Own = append(c.Own, path)
		}
		allOwn = allOwn && own
	}
	return allOwn, nil
}

// Clear removes etcd's files from a directory, in the order of their names.
func (l Layout) Clear(files durable.FS, dir string) error {
	content, err := l.Read(dir)
	if err != nil {
		return err
	}
	for _, path := range content.Own {
		files.At("remove", path)
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// RemoveEmpty removes a directory, unless it has content, or is a mount point or a link.
func RemoveEmpty(files durable.FS, dir string) error {
	files.At("remove", dir)
	err := syscall.Rmdir(dir)
	stays := errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.ENOTDIR)
	if err == nil || stays || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return &fs.PathError{Op: "remove", Path: dir, Err: err}
}

// RemovedSuffix is the suffix of a directory while it is being removed.
const RemovedSuffix = ".removed"

// Remove removes a directory, except for its foreign files. The directory has another name meanwhile, so that
// incomplete data never has the original one. After an interruption, call Finish.
func (l Layout) Remove(files durable.FS, dir string) error {
	if err := files.Rename(dir, dir+RemovedSuffix); err != nil {
		return err
	}
	return l.Finish(files, dir)
}

// Finish completes an interrupted Remove, if there is one.
func (l Layout) Finish(files durable.FS, dir string) error {
	renamed := dir + RemovedSuffix
	if err := l.Clear(files, renamed); err != nil {
		return err
	}
	if err := RemoveEmpty(files, renamed); err != nil {
		return err
	}

	if _, err := os.Lstat(renamed); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := files.Rename(renamed, dir); !errors.Is(err, fs.ErrExist) { // a barrier may have taken the name
		return err
	}
	return nil
}
