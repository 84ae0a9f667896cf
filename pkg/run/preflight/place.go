package preflight

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/dustin/go-humanize"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// targets returns the paths of the new directories on this machine.
func (s *subject) targets() []string {
	dirs := []string{s.Node.Path(s.DataDir)}
	if s.WALDir != "" {
		dirs = append(dirs, s.Node.Path(s.WALDir))
	}
	return dirs
}

// targetAvailable checks that the new directories do not exist, and that they and their missing parents
// can be created.
func (s *subject) targetAvailable(context.Context) (found []Finding) {
	if s.DataDir == "" {
		return skip("there is no directory to restore into, see EtcdStorage")
	}
	for _, dir := range s.targets() {
		_, err := os.Lstat(dir)
		switch {
		case err == nil:
			found = append(found, bad(hint.New(fmt.Errorf("%w: %s exists", restore.ErrTarget, dir),
				"nothing is overwritten: choose another directory, or move this one: mv %s %s", hint.Path(dir), hint.Path(hint.Aside(dir))))...)
		case !errors.Is(err, fs.ErrNotExist):
			found = append(found, bad(hint.New(fmt.Errorf("cannot inspect %s: %w", dir, err), "choose another directory"))...)
		default:
			above, err := existing(filepath.Dir(dir))
			if err == nil {
				err = writable(above)
			}
			found = append(found, bad(err)...)
		}
	}
	return found
}

// sameFilesystem checks that the new data will be on the disk of the old data, because that disk was
// chosen for etcd.
func (s *subject) sameFilesystem(context.Context) []Finding {
	if s.DataDir == "" {
		return skip("there is no directory to restore into, see EtcdStorage")
	}
	found := s.compare(s.Facts.Data.Dir.Local, s.Node.Path(s.DataDir))
	if old := s.Facts.Data.WAL; old != nil && s.WALDir != "" {
		found = append(found, s.compare(old.Local, s.Node.Path(s.WALDir))...)
	}
	return found
}

func (s *subject) compare(old, target string) []Finding {
	snap := datadir.SnapDir(old) // the disk may be mounted below the directory
	if _, err := os.Stat(snap); err == nil {
		old = snap
	}
	if _, err := os.Stat(old); old == "" || errors.Is(err, fs.ErrNotExist) {
		return skip("there is no old directory to compare with")
	}

	_, was, err := durable.Space(old)
	if err != nil {
		return bad(err)
	}
	above, err := existing(target)
	if err != nil {
		return bad(err)
	}

	_, will, err := durable.Space(above)
	if err != nil {
		return bad(err)
	}

	switch {
	case was != will && s.Swap:
		return bad(s.noSwap(fmt.Errorf("%w: %s would not be on the file system of %s, so they cannot exchange their names", ErrNode, target, old)))
	case was != will:
		return bad(hint.New(fmt.Errorf("%w: %s would not be on the file system of %s", ErrNode, target, old),
			"etcd needs its fast disk: choose a directory on that disk; to move the data on purpose, ignore SameFilesystem"))
	case !s.Swap:
		return nil
	}
	return bad(s.maySwap(old, target, above))
}

// maySwap checks that the directories old and target can exchange their names. above is the innermost directory of target that
// exists.
func (s *subject) maySwap(old, target, above string) error {
	same, err := sameMount(old, above)
	if err != nil {
		return err
	}
	if !same {
		return s.noSwap(fmt.Errorf("%w: %s and %s are on different mounts, and cannot exchange their names", ErrNode, target, old))
	}

	if err := tryExchange(above); errors.Is(err, durable.ErrNoExchange) { // TargetAvailable reports a directory that takes no files
		return s.noSwap(fmt.Errorf("%w: the file system of %s cannot swap two directories in one step", ErrNode, above))
	}
	return nil
}

// noSwap adds the alternative to the reason why the directories cannot be swapped.
func (s *subject) noSwap(err error) error {
	if !s.Facts.Etcd.Runner().HasManifest() {
		return hint.New(err, "move etcd's data to a file system that can, such as ext4 or XFS")
	}
	return hint.New(err, "%s", s.Facts.Setup.OrDefault().Installer.NoSwap())
}

// tryExchange exchanges two temporary directories in dir, unless its file system is known to support that.
func tryExchange(dir string) error {
	if exchanges(dir) {
		return nil
	}

	probe, err := os.MkdirTemp(dir, ".etcd-restore-probe-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(probe)

	var files durable.FS
	a := filepath.Join(probe, "a")
	b := filepath.Join(probe, "b")
	if err := errors.Join(files.Mkdir(a), files.Mkdir(b)); err != nil {
		return err
	}
	return files.Exchange(a, b)
}

// existing returns the innermost directory of path that exists.
func existing(path string) (string, error) {
	for {
		info, err := os.Stat(path)
		parent := filepath.Dir(path)
		switch {
		case err == nil && info.IsDir():
			return path, nil
		case err == nil:
			return "", hint.New(fmt.Errorf("%w: %s is not a directory", ErrNode, path), "choose another directory")
		case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR):
			return "", err
		case parent == path: // the root
			return "", err
		default:
			path = parent
		}
	}
}

// writable checks with the kernel whether files can be created in dir. This includes read-only mounts.
func writable(dir string) error {
	err := access(dir)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EROFS):
		return hint.New(fmt.Errorf("%w: %s is mounted read-only", ErrNode, dir), "see why: dmesg | grep -i -e error -e remount; then: mount -o remount,rw \"$(findmnt -no TARGET -T %s)\"", hint.Path(dir))
	}
	return hint.New(fmt.Errorf("%w: no file can be created in %s: %w", ErrNode, dir, err), "inspect it: ls -ld %s; lsattr -d %s", hint.Path(dir), hint.Path(dir))
}

// need is the space that a restore needs on one file system.
type need struct {
	dir         string // an existing directory on it
	device      uint64
	bytes, free int64
}

// freeSpace checks the space for the copy and for the first hours of the new member. The copy needs no
// space if it can share blocks with the snapshot.
func (s *subject) freeSpace(ctx context.Context) []Finding {
	if s.DataDir == "" {
		return skip("there is no directory to restore into, see EtcdStorage")
	}
	c, err := s.sized(ctx)
	if err != nil {
		return skip("%w", err)
	}

	data := int64(safety.GrowthSpace)
	if !s.clones(c) {
		data += c.size
	}

	var needs []need
	if s.Snapshot.Elsewhere && !hasSnapshot(filepath.Dir(s.Snapshot.Path), c.size, s.Snapshot.SHA256) { // it is copied to this node first
		if needs, err = add(needs, filepath.Dir(s.Snapshot.Path), c.size); err != nil {
			return bad(err)
		}
	}

	targets := s.targets()
	if needs, err = add(needs, targets[0], data); err != nil {
		return bad(err)
	}
	if needs, err = add(needs, targets[len(targets)-1], safety.LogSpace); err != nil { // the log may have a disk of its own
		return bad(err)
	}

	var found []Finding
	for _, n := range needs {
		if n.bytes > n.free {
			found = append(found, bad(hint.New(fmt.Errorf("%w: the file system of %s has %s free, the restore needs %s", restore.ErrSpace, n.dir, humanize.IBytes(uint64(n.free)), humanize.IBytes(uint64(n.bytes))),
				"see what earlier restores and upgrades left: du -sh %s* %s", hint.Path(s.Facts.Data.Dir.Path), nodesetup.KubernetesDir))...)
		}
	}
	return found
}

// add adds the bytes to the needs of the file system on which target will be.
func add(needs []need, target string, bytes int64) ([]need, error) {
	dir, err := existing(target)
	if err != nil {
		return nil, err
	}
	free, device, err := durable.Space(dir)
	if err != nil {
		return nil, err
	}

	for i := range needs {
		if needs[i].device == device {
			needs[i].bytes += bytes
			return needs, nil
		}
	}
	return append(needs, need{dir, device, bytes, free}), nil
}

// clones reports whether the database can share the blocks of the snapshot.
func (s *subject) clones(c *snapshotContents) bool {
	dir, err := existing(s.Node.Path(s.DataDir))
	if err != nil {
		return false
	}
	if !c.whole {
		return false
	}

	from, err := existing(filepath.Dir(s.Snapshot.Path))
	if err != nil {
		return false
	}
	_, source, err := durable.Space(from)
	if err != nil {
		return false
	}

	_, device, err := durable.Space(dir)
	return err == nil && device == source && durable.SharesBlocks(dir)
}

// hasSnapshot reports whether a file in dir ends with the SHA-256 of a database of this size.
func hasSnapshot(dir string, size int64, sum string) bool {
	entries, _ := os.ReadDir(dir) // after an error, the check demands more space
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		if !e.Type().IsRegular() {
			return false
		}

		file, err := os.Open(filepath.Join(dir, e.Name()))
		if err != nil {
			return false
		}
		defer file.Close()

		trailer := make([]byte, snapshot.TrailerSize)
		_, err = file.ReadAt(trailer, size)
		return err == nil && hex.EncodeToString(trailer) == sum
	})
}
