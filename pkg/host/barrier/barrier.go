package barrier

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

const (
	member = "member" // the directory with all of etcd's data in a data directory
	// proxy is the name of the barrier while the data is still there: etcd refuses a data directory with both names.
	proxy = "proxy"
)

const explanation = `This file keeps etcd from starting in this directory.

etcd-restore has given etcd another data directory. Here, etcd would serve old
data or start an empty cluster.

If etcd does not start, do not delete this file. This command prints the fix:

    kubectl etcd-restore node status

Only if you set up this machine again, for example after kubeadm reset, delete
the file. It contains no data.
`

// Path is a directory in which etcd had its data or its log.
type Path struct {
	Dir string
	Log bool   // it is the directory of --wal-dir
	Run string // ID of the run with which etcd has left it
}

// mark returns the barrier in a log directory. Its name differs from the temporary one of datadir.Bar.
func mark(dir string) string {
	return filepath.Join(dir, datadir.WALName(math.MaxUint64, math.MaxUint64-1))
}

// Stands reports whether the path has a barrier.
func (p Path) Stands() (bool, error) {
	info, err := p.find()
	return info != nil, err
}

// find returns the barrier of the path, or nil.
func (p Path) find() (fs.FileInfo, error) {
	names := []string{filepath.Join(p.Dir, member), filepath.Join(p.Dir, proxy)}
	if p.Log {
		names = []string{mark(p.Dir)}
	}

	for _, name := range names {
		info, err := os.Lstat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if p.Log || info.Mode().IsRegular() {
			return info, nil
		}
	}
	return nil, nil
}

// Aside returns the directory to which Put moves the old data: next to the path, or inside it if it is a mount
// point.
func (p Path) Aside() string { return p.aside(new(inspector)) }

func (p Path) aside(disk *inspector) string { return p.near(disk, "old") }

// near returns the directory PATH-KIND-ID, or PATH/KIND-ID if the path is a mount point.
func (p Path) near(disk *inspector, kind string) string {
	dir := disk.resolve(p.Dir) // the link may be on another file system
	inside := filepath.Join(dir, kind+"-"+p.Run)
	beside := dir + "-" + kind + "-" + p.Run
	if disk.exists(inside) {
		return inside
	}
	if disk.exists(beside) || disk.renames(dir) {
		return beside
	}
	return inside
}

// Locate returns the directory with the old data or log of the path: Aside if Put has moved it, or else the path itself.
// With an error, the directory is a guess.
func (p Path) Locate() (string, error) {
	if p.Dir == "" {
		return "", nil
	}
	var disk inspector
	aside := p.aside(&disk)
	logAside := p.Log && disk.hasLog(aside)
	dataAside := !p.Log && disk.exists(filepath.Join(aside, member))
	if logAside || dataAside {
		return aside, nil
	}
	return p.Dir, disk.err
}

// Old is like Locate, but ignores errors, so its result may be a guess.
func (p Path) Old() string {
	dir, _ := p.Locate()
	return dir
}

// Put puts a barrier at the path, and moves the old data to Aside. It completes the work of an interrupted call.
// The path never lacks both its data and its barrier. Data that cannot be renamed as a whole stays behind
// the barrier.
func (p Path) Put(files durable.FS) error {
	if err := p.checkUnused(); err != nil {
		return err
	}
	err := makeDir(files, p.Dir)
	if err == nil && p.Log {
		err = p.putInLog(files)
	} else if err == nil {
		err = p.putInData(files)
	}
	if err != nil {
		return hint.Default(fmt.Errorf("put a barrier at %s: %w", p.Dir, err), "inspect it: ls -la %s", hint.Path(p.Dir))
	}
	return nil
}

// Movable reports whether the data in a data directory can be renamed as a whole. A file system below it would not be
// mounted after the next reboot.
func (p Path) Movable() bool { return p.movable(new(inspector)) }

func (p Path) movable(disk *inspector) bool {
	data := filepath.Join(p.Dir, member)
	return disk.renames(data) && disk.renames(datadir.SnapDir(p.Dir)) && disk.renames(datadir.WALDir(p.Dir))
}

// checkUnused returns an error if an etcd runs at the path.
func (p Path) checkUnused() error {
	if err := datadir.InUse(p.Dir); errors.Is(err, datadir.ErrInUse) {
		return hint.InUse(fmt.Errorf("%s: %w", p.Dir, err), datadir.DBPath(p.Dir))
	}
	return nil
}

func (p Path) putInData(files durable.FS) error {
	var disk inspector
	data := filepath.Join(p.Dir, member)
	guard := filepath.Join(p.Dir, proxy)
	info := disk.lstat(data)
	if info != nil && info.Mode().IsRegular() {
		return nil
	}

	if err := write(files, guard); err != nil {
		return err
	}

	aside := p.aside(&disk)
	stays := info != nil && (!p.movable(&disk) || disk.exists(filepath.Join(aside, member)))
	if disk.err != nil {
		return disk.err
	}
	if stays {
		return nil
	}

	if info != nil {
		if err := files.MkdirLike(aside, p.Dir); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := files.Rename(data, filepath.Join(aside, member)); err != nil {
			return err
		}
	}
	return files.Rename(guard, data)
}

// putInLog exchanges the log directory for one with a barrier, or else adds the barrier to it.
func (p Path) putInLog(files durable.FS) error {
	stands, err := p.Stands()
	if err != nil {
		return err
	}
	if stands {
		return nil
	}

	var disk inspector
	dir := disk.resolve(p.Dir)
	aside := p.aside(&disk)
	entries := disk.list(dir)
	// A directory with subdirectories is not moved, because etcd may also use one of them.
	moves := len(entries) > 0 && !slices.ContainsFunc(entries, fs.DirEntry.IsDir) && disk.renames(dir) && !disk.hasLog(aside)
	if disk.err != nil {
		return disk.err
	}

	if moves {
		if err := files.MkdirLike(aside, dir); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := makeDir(files, mark(aside)); err != nil {
			return err
		}
		if err := files.Exchange(aside, dir); !errors.Is(err, durable.ErrNoExchange) {
			return err
		}
	}

	return makeDir(files, mark(dir))
}

// HasLog reports whether a directory contains segments of a log.
func HasLog(dir string) bool { return new(inspector).hasLog(dir) }

// write creates the file of a barrier, unless it exists.
func write(files durable.FS, path string) error {
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		return nil
	}

	part := path + ".part"
	if err := files.RemoveAll(part); err != nil {
		return err
	}

	err := files.WriteFile(part, []byte(explanation))
	if err == nil {
		err = files.Rename(part, path)
	}
	if err != nil {
		_ = os.Remove(part) // if this fails, the next attempt removes it
	}
	return err
}

// makeDir creates a directory and its parents, as the kubelet would for etcd.
func makeDir(files durable.FS, dir string) error {
	var disk inspector
	found := disk.exists(dir)
	if disk.err != nil {
		return disk.err
	}
	if found {
		return nil
	}

	parent := filepath.Dir(dir)
	if err := makeDir(files, parent); err != nil {
		return err
	}
	return files.MkdirLike(dir, parent)
}

func exists(path string) bool { return new(inspector).exists(path) }
