package durable

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
)

// reserveLimit is the maximum number of bytes that [Spare] leaves free. etcd needs about 100 MB for the next
// files of its log, and more when its database grows.
const reserveLimit = 1 << 30

// Spare returns how many bytes may be written below path if other programs need the same file system. path
// need not exist yet. Spare leaves a tenth of the file system free, but not more than 1 GiB. It returns 0 if
// less than 5 % of the inodes are free, and math.MaxInt64 if the size of the file system is not known.
func Spare(path string) int64 {
	dir, err := Existing(path)
	if err != nil {
		return math.MaxInt64
	}
	s, err := usage(dir)
	if err != nil {
		return math.MaxInt64
	}
	return s.spare()
}

// spare returns how many bytes may be written. That is 0 if more than 95 % of the inodes are in use.
func (s space) spare() int64 {
	switch {
	case s.total == 0:
		return math.MaxInt64
	case s.inodes > 0 && s.freeInodes < s.inodes/20:
		return 0
	}
	return max(0, s.free-min(s.total/10, reserveLimit))
}

// SameDisk reports whether two paths are on one file system. They need not exist yet. It returns false if
// that is not known.
func SameDisk(a, b string) bool {
	first, err := deviceFor(a)
	if err != nil {
		return false
	}
	second, err := deviceFor(b)
	return err == nil && first == second
}

// deviceFor returns the file system on which a path is, or would be created.
func deviceFor(path string) (uint64, error) {
	dir, err := Existing(path)
	if err != nil {
		return 0, err
	}
	_, device, err := Space(dir)
	return device, err
}

// Existing returns path, or its nearest parent directory that exists. It returns an error if that cannot be determined.
func Existing(path string) (string, error) {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	for {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			return path, err
		}
		path = filepath.Dir(path)
	}
}

// space contains the size of a file system, and the part that the calling user can still use. Unknown numbers
// are 0.
type space struct{ total, free, inodes, freeInodes int64 }
