package command

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
)

// Leftover is an unfinished output of another command.
type Leftover struct {
	Path string
	Dead bool // its command has ended; false: that is unknown, because the file system has no locks
}

// restorePart matches the name of the directory in which pkg/restore builds a data directory.
var restorePart = regexp.MustCompile(`\.part-[0-9a-f]{16}$`)

// SweepLeftovers removes the private directories of killed commands from dir, and returns the unfinished outputs in it. It keeps
// those, because one may be the only copy of its data, or a user's file with a similar name. It ignores errors, because
// the next command tries again.
func SweepLeftovers(dir string) []Leftover {
	scratch.Sweep(dir)

	var found []Leftover
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		err := checkUnused(path, e)
		if !errors.Is(err, errOther) && !errors.Is(err, durable.ErrLocked) {
			found = append(found, Leftover{Path: path, Dead: err == nil})
		}
	}
	return found
}

// errOther is returned for a file that is not an unfinished output of this user, or has no data.
var errOther = errors.New("not an unfinished output")

// checkUnused returns nil for an unfinished output that no process uses. Otherwise it returns errOther,
// durable.ErrLocked, or the reason why the lock is unknown. It takes an empty output for errOther, because a running
// command may be about to lock it.
func checkUnused(path string, e fs.DirEntry) error {
	switch {
	case e.Type().IsRegular() && durable.TargetOfPart(e.Name()) != "":
		return checkFile(path, e)
	case e.IsDir() && (restorePart.MatchString(e.Name()) || e.Name() == scratch.Download):
		return checkDir(path)
	}
	return errOther
}

func checkFile(path string, e fs.DirEntry) error {
	if !durable.BelongsTo(e, os.Geteuid()) {
		return errOther
	}
	part, err := os.OpenFile(path, os.O_RDONLY|durable.NoFollow|durable.NoWait, 0)
	if err != nil {
		return errOther
	}
	defer part.Close()

	if _, err := part.Read(make([]byte, 1)); err != nil {
		return errOther
	}
	return durable.CheckPartUnlocked(part)
}

func checkDir(path string) error {
	dir, err := durable.OpenOwnDir(path)
	if err != nil {
		return errOther
	}
	defer dir.Close()

	if _, err := dir.Readdirnames(1); err != nil {
		return errOther
	}
	return durable.CheckUnlocked(dir)
}
