package barrier

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// A backup job may save a snapshot into the data directory in etcd's pod, and copy it from that path on the node.
// After etcd has left the path, the job would copy the same old file for ever. So foreign files move away from
// earlier paths, and the job fails, which its owner notices.

// Move describes foreign files that move to another directory.
type Move struct {
	From  string   `json:"from"`
	Names []string `json:"names"` // files and directories, relative to From
	To    string   `json:"to"`
}

// Foreign returns the foreign files in a directory, relative to it. It leaves out the other directories of etcd.
func (h History) Foreign(p Path) (names []string, err error) {
	if p.Dir == "" {
		return nil, nil
	}

	layout := DataLayout
	if p.Log {
		layout = LogLayout
	}

	var disk inspector
	dir := disk.resolve(p.Dir)
	known := append([]Path{{Dir: h.Data}, {Dir: h.Log}}, h.Earlier...)
	content, err := layout.Read(dir)
	for _, path := range content.Foreign {
		if !slices.ContainsFunc(known, func(k Path) bool { return notation.Inside(new(inspector).resolve(k.Dir), path) }) {
			names = append(names, strings.TrimPrefix(path, dir+"/"))
		}
	}

	if err != nil {
		return names, err
	}
	return names, disk.err
}

// InMember reports whether a name from Foreign is below the directory "member", and so moves with etcd's data.
func InMember(name string) bool { return notation.Inside(name, member) }

// Stale returns the foreign files that have to move away from an earlier path. These stay:
//
//   - files that were written after the barrier, because a program on the node keeps them up to date;
//   - mount points, and data directories, which another etcd may use;
//   - links to the current data directory.
func (h History) Stale(p Path) (Move, error) {
	var disk inspector
	if p.Dir == h.Data || p.Dir == h.Log || h.leads(&disk, p) {
		return Move{}, nil
	}

	names, err := h.Foreign(p)
	if err != nil {
		return Move{}, err
	}
	if len(names) == 0 {
		return Move{}, disk.err
	}

	var since time.Time
	if info, err := p.find(); err != nil {
		return Move{}, err
	} else if info != nil {
		since = info.ModTime()
	}

	names = slices.DeleteFunc(names, func(name string) bool {
		path := filepath.Join(disk.resolve(p.Dir), name)
		target, _ := filepath.EvalSymlinks(path) // a broken link moves
		return InMember(name) || notation.Inside(target, disk.resolve(h.Data)) || disk.inUse(path, since)
	})
	return Move{From: p.Dir, Names: names, To: p.near(&disk, "files")}, disk.err
}

// inUse reports whether a tree contains a mount point, a data directory, or a change after since, unless that is zero.
func (i *inspector) inUse(root string, since time.Time) (found bool) {
	i.note(filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		info := i.lstat(path)
		written := info != nil && !since.IsZero() && info.ModTime().After(since)
		switch {
		case written:
			found = true
		case e.IsDir(): // it may be a mount point or a data directory
			found = !i.renames(path) || i.stat(datadir.DBPath(path)) != nil
		}
		if found {
			return fs.SkipAll
		}
		return nil
	}))
	return found
}

// moveStale moves the files that Stale returns. It replaces no file.
func (h History) moveStale(files durable.FS, p Path) error {
	m, err := h.Stale(p)
	if err == nil && len(m.Names) > 0 {
		err = m.do(files)
	}
	if err != nil {
		err = fmt.Errorf("move the files that are not etcd's out of %s: %w", p.Dir, err)
	}
	return hint.Default(err, "move them away yourself; list them: ls -la %s", hint.Path(p.Dir))
}

func (m Move) do(files durable.FS) error {
	if err := files.MkdirLike(m.To, m.From); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	for _, name := range m.Names {
		to := filepath.Join(m.To, name)
		if _, err := os.Lstat(to); err == nil {
			to = hint.Aside(to)
		}
		if err := files.Rename(filepath.Join(m.From, name), to); err != nil {
			return err
		}
	}
	return files.SyncDir(m.From)
}
