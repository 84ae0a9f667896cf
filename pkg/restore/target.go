package restore

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// place is the path of a target directory. It does not exist yet, or is an empty directory. An empty
// directory may be a mount point, so it is not replaced: the restore creates files inside it.
type place struct {
	path   string
	exists bool
	owner  *durable.Owner // of the existing directory
}

// examine returns an error if path is not an empty directory. It ignores the parts that interrupted restores
// have left, and the entry with the name allowed.
func examine(path, allowed string) (place, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return place{}, err
	}

	p := place{path: abs}
	info, err := os.Stat(abs)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return p, p.examineAbsent()
	}
	switch {
	case err != nil:
		return place{}, hint.New(fmt.Errorf("inspect %s: %w", abs, err), "run it as the owner of the directory, or as root")
	case !info.IsDir():
		return place{}, hint.New(fmt.Errorf("%w: %s is a file", ErrTarget, abs), "give a directory that does not exist yet")
	}

	p.exists = true
	entries, err := os.ReadDir(abs)
	if err != nil {
		return place{}, hint.New(fmt.Errorf("inspect %s: %w", abs, err), "run it as the owner of the directory, or as root")
	}

	for _, e := range entries {
		if name := e.Name(); name != "lost+found" && name != allowed && !isPart(name) {
			if err := datadir.InUse(abs); err != nil { // do not recommend to move the directory, because this would stop the etcd that uses it
				return place{}, hint.New(fmt.Errorf("%w: %s: %w", ErrTarget, abs, err), "choose another directory, so that this etcd can continue to run")
			}

			err := fmt.Errorf("%w: %s holds %q", ErrTarget, abs, name)
			aside := hint.Path(hint.Aside(abs))
			if mounted, _ := datadir.MountPoint(abs); mounted { // a mount point cannot be moved, but its content can
				return place{}, hint.New(err, "nothing is overwritten: choose a directory in it, or move its content away: mkdir %s && mv %s %s",
					aside, hint.Path(filepath.Join(abs, name)), aside)
			}
			return place{}, hint.New(err, "nothing is overwritten: choose another directory, or move this one: mv %s %s", hint.Path(abs), aside)
		}
	}

	if os.Geteuid() == 0 {
		p.owner, err = durable.OwnerOf(abs)
	}
	return p, err
}

// examineAbsent returns an error if a path that does not exist cannot be created.
func (p place) examineAbsent() error {
	if _, err := os.Lstat(p.path); err == nil {
		return hint.New(fmt.Errorf("%w: %s is a symbolic link to nothing", ErrTarget, p.path), brokenLink)
	}
	_, err := missingParents(p.path)
	return err
}

// partPath returns a new random path for the part of p.
func (p place) partPath() string {
	id := make([]byte, 8)
	rand.Read(id) //nolint:errcheck // crypto/rand never fails
	name := ".part-" + hex.EncodeToString(id)
	if p.exists {
		return filepath.Join(p.path, name)
	}
	return p.path + name
}

// partName matches the end of every path that partPath returns.
var partName = regexp.MustCompile(`\.part-[0-9a-f]{16}$`)

func isPart(name string) bool { return name[0] == '.' && partName.MatchString(name) }

// Sweep removes the parts that killed restores to this target have left. It keeps complete data, and the
// parts of running restores. The next restore to the same target does the same.
func Sweep(fs durable.FS, t Target) error {
	for _, dir := range []string{t.DataDir, t.WALDir} {
		if dir == "" {
			continue
		}
		if err := sweep(fs, place{path: dir}.partPath(), t); err != nil {
			return err
		}
	}
	return nil
}

// sweep removes the parts that killed restores have left. fresh is a path from partPath: sweep removes
// directories that only differ from it in the random part. It keeps locked parts, because a running restore
// uses them.
func sweep(fs durable.FS, fresh string, targets ...Target) error {
	dir := filepath.Dir(fresh)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("search for files of an interrupted restore: %w", err)
	}

	stem := partName.ReplaceAllString(filepath.Base(fresh), "")
	for _, e := range entries {
		if name := e.Name(); partName.ReplaceAllString(name, "") != stem || !partName.MatchString(name) {
			continue
		}

		path := filepath.Join(dir, e.Name())
		part, err := durable.OpenOwnDir(path)
		if err != nil {
			continue // it was removed, or belongs to another user
		}

		// Another restore may have removed the part meanwhile, and path may be another directory now.
		if durable.Lock(part) == nil {
			if same, _ := isAt(path, part); same && looksBuilt(part, targets) {
				err = fs.RemoveAll(path)
			}
		}
		durable.Release(part)
		if err != nil {
			return fmt.Errorf("remove files of an interrupted restore: %w", err)
		}
	}
	return nil
}

// looksBuilt reports whether a part only contains names that a restore to these targets creates, because other
// programs may use similar names for their directories.
func looksBuilt(part *os.File, targets []Target) bool {
	names, err := part.Readdirnames(-1)
	if err != nil {
		return false
	}

	for _, name := range names {
		switch {
		case name == memberName, name == "snap", name == "wal":
		case strings.HasSuffix(name, ".etcd"), strings.HasSuffix(name, ".wal"):
		case slices.ContainsFunc(targets, func(t Target) bool { return leadsToWAL(name, t) }):
		default:
			return false
		}
	}
	return true
}

// leadsToWAL reports whether name is on the path from the data directory of t to a WAL directory inside it.
func leadsToWAL(name string, t Target) bool {
	names, _ := innerWAL(t)
	return slices.Contains(names, name)
}

// slack is the space that a member needs in addition to its db, in bytes: for the log, the raft snapshot and
// directories.
const slack = 1 << 20

// measure determines the space that the restore needs on each file system, and returns an error if there is
// not enough. If a file system can share blocks, all members together need space for one db, or for none if
// the snapshot is on the same file system. For a compacted db, measure does not return an error, because its
// size is not known yet.
func (r *run) measure(size int64) error {
	var shared uint64 // file system with the blocks that the next db can share: first the blocks of the snapshot
	if r.Stream == nil && !r.Compact {
		var err error
		if _, shared, err = durable.Space(r.Path); err != nil {
			return err
		}
	}

	r.plan.Space = nil
	byDevice := map[uint64]int{}
	for i, m := range r.members {
		dir, err := durable.Existing(m.snapDir)
		if err != nil {
			return err
		}
		free, device, err := durable.Space(dir)
		if err != nil {
			return err
		}

		at, known := byDevice[device]
		if !known {
			at = len(r.plan.Space)
			byDevice[device] = at
			r.plan.Space = append(r.plan.Space, Space{Dir: dir, Free: free})
		}

		r.plan.Space[at].Need += slack
		if device != shared || !durable.SharesBlocks(dir) {
			r.plan.Space[at].Need += size
		}
		if i == 0 {
			shared = device // all other dbs share the blocks of the first one
		}
	}

	for _, s := range r.plan.Space {
		if s.Need > s.Free && !r.Compact {
			return hint.New(fmt.Errorf("%w: %s has %d bytes free, the restore needs %d", ErrSpace, s.Dir, s.Free, s.Need),
				"free some space, or restore to another file system")
		}
	}
	return nil
}

func isNoSpace(err error) bool {
	return durable.DiskFull(err) || errors.Is(err, syscall.EFBIG)
}

func isNotEmpty(err error) bool { return errors.Is(err, syscall.ENOTEMPTY) }
