package secretpath

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Private is one of the user's directories for files with secrets.
type Private string

// The private directories are in the cache directory of the user. Only Snapshots is in the configuration directory, because
// cleaners empty the cache.
const (
	Snapshots Private = "snapshots" // may have the only copy of some data, so no command removes its files
	Undo      Private = "undo"      // the snapshots of "undo live"
	Downloads Private = "downloads" // objects of archives
	Spool     Private = "spool"     // changes that are not in their archive yet
)

// ignoreAll is a line with which a .gitignore also ignores itself. It overrides all patterns in the directories above.
const ignoreAll = "\n*\n"

// Path returns the path of the directory, which need not exist.
func (p Private) Path() (string, error) {
	find := os.UserCacheDir
	if p == Snapshots {
		find = os.UserConfigDir
	}
	base, err := find()
	if err != nil {
		return "", p.explain(err)
	}
	return filepath.Join(base, "etcd-restore", string(p)), nil
}

// Create creates the directory unless it exists, and returns its path. If it is in a git work tree, such as a home
// directory under version control, Create makes git ignore its files.
func (p Private) Create() (string, error) {
	dir, err := p.Path()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", p.explain(err)
	}
	if _, found := workTreeOf(disk.Resolve(dir)); !found {
		return dir, nil
	}

	// Commands expire or remove the entries of the directories in the cache, and the configuration has files that the user
	// may want to commit.
	covered := filepath.Dir(dir)
	if p == Snapshots {
		covered = dir
	}
	if err := ignoreFilesIn(covered); err != nil {
		return "", p.explain(err)
	}
	return dir, nil
}

// ignoreFilesIn makes ignoreAll the last line of the .gitignore in dir.
func ignoreFilesIn(dir string) error {
	if strings.HasSuffix(readPatterns(dir), ignoreAll) {
		return nil
	}
	file, err := os.OpenFile(filepath.Join(dir, ignoreFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND|durable.NoFollow, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(ignoreAll)
	return errors.Join(err, file.Close())
}

// Elsewhere tells the user how to choose another place for the directory.
func (p Private) Elsewhere() string {
	variable := "XDG_CACHE_HOME"
	if p == Snapshots {
		variable = "XDG_CONFIG_HOME"
	}
	return "set HOME, or on Linux " + variable + ", to a directory that you can write"
}

func (p Private) explain(err error) error {
	return hint.New(fmt.Errorf("create a private directory: %w", err), "%s", p.Elsewhere())
}
