package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// run is a restore in progress.
type run struct {
	Config
	now     time.Time
	plan    *Plan
	members []build
	parts   []part // in the order in which they get their final names

	parents     []string // missing directories above the parts, the outermost first
	madeParents []string // those that this restore has created

	mismatch string // note about a wrong hash of the snapshot; "": none
}

// build describes how one member is created. Its directories are inside a part.
type build struct {
	id              uint64
	fs              durable.FS
	dirs            []string // to create, parents first
	snapDir, walDir string
	top             string      // the data directory; "": it already exists
	mode            fs.FileMode // permissions of top; 0: unchanged
}

func (b build) db() string { return filepath.Join(b.snapDir, "db") }

// part is a temporary directory. When it is complete, the file or directory from is renamed to its final name
// to.
type part struct {
	path     string // of the directory, which is removed at the end if it still exists
	fs       durable.FS
	from, to string
	made     bool // the directory was created
	lock     *os.File
	done     bool // from was renamed
}

// newRun checks the configuration and the targets, and plans the directories.
func newRun(ctx context.Context, cfg Config) (*run, error) {
	r, err := layOutRun(cfg)
	if err == nil || errors.Is(err, os.ErrNotExist) { // the missing directory may be on a disk that is not mounted
		if missing := checkMounts(ctx, cfg.Targets); missing != nil {
			return nil, missing
		}
	}
	if err != nil {
		return nil, err
	}
	return r, r.planParents()
}

// checkMounts returns an error if a target is on a disk that is not mounted, because mounting it later would
// hide the restored data.
func checkMounts(ctx context.Context, targets []Target) error {
	var dirs []string
	for _, t := range targets {
		for _, dir := range []string{t.DataDir, t.WALDir} {
			if abs, err := filepath.Abs(dir); err == nil && dir != "" {
				dirs = append(dirs, abs)
			}
		}
	}
	if err := disk.CheckMounts(ctx, "", dirs...); err != nil {
		return fmt.Errorf("%w: %w", datadir.ErrNoPlace, err)
	}
	return nil
}

func layOutRun(cfg Config) (*run, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if cfg.Progress == nil {
		cfg.Progress = noProgress{}
	}

	r := &run{Config: cfg, now: time.Now(), plan: cfg.describe()}
	if cfg.Parent == "" {
		return r, r.layOut(nil)
	}

	parent, err := examineParent(cfg.Parent)
	if err != nil {
		return nil, err
	}
	if parent.exists {
		return r, r.layOut(nil)
	}

	root := part{path: parent.partPath(), fs: r.FS, to: parent.path}
	root.from = root.path
	if err := r.layOut(&root); err != nil {
		return nil, err
	}
	r.parts = append(r.parts, root)
	return r, nil
}

// layOut plans the directories of all members. If root is not nil, all of them are created inside root, and
// get their final names with it.
func (r *run) layOut(root *part) error {
	for i, t := range r.Targets {
		m, ok := r.Cluster.Member(t.Member)
		if !ok {
			return hint.New(fmt.Errorf("%w: %q is not a name in the initial cluster", ErrConfig, t.Member),
				"choose a name from --initial-cluster=%s", r.Cluster.InitialCluster())
		}
		if err := r.checkPaths(t); err != nil {
			return err
		}

		b := build{id: m.ID, fs: r.FS}
		data := place{path: absolute(t.DataDir)}
		inner, present := innerWAL(t)
		if root == nil {
			var err error
			data, err = examine(t.DataDir, present)
			if errors.Is(err, ErrTarget) && r.Parent != "" { // the directories of the other members are probably not empty either
				return hint.New(err, "nothing is overwritten: choose another directory for all of them")
			}
			if err != nil {
				return err
			}
			b.fs.Owner = data.owner
		}

		if t.Like != "" {
			if err := b.resemble(t.Like, data); err != nil {
				return err
			}
		}
		if inner == nil {
			if err := r.addWAL(&b, t); err != nil {
				return err
			}
		}

		r.addData(&b, data, root, inner)
		r.members = append(r.members, b)
		r.plan.Members[i].DataDir = data.path
		if t.WALDir != "" {
			r.plan.Members[i].WALDir = absolute(t.WALDir)
		}
	}
	return nil
}

// otherWAL is the hint for a WAL directory that cannot be used.
const otherWAL = "choose another WAL directory, and start etcd with the same --wal-dir"

// checkPaths returns an error if directories conflict. It only compares their paths.
func (r *run) checkPaths(t Target) error {
	data := absolute(t.DataDir)
	wal := absolute(t.WALDir)
	switch {
	case r.Parent != "" && filepath.Dir(data) != absolute(r.Parent): // a name like ../m1
		return hint.New(fmt.Errorf("%w: the data directory %s of member %q is not in %s", ErrConfig, data, t.Member, absolute(r.Parent)),
			"restore this member separately, and choose its data directory")
	case t.WALDir == "":
	case disk.Inside(data, wal):
		return hint.New(fmt.Errorf("%w: the data directory %s is inside the WAL directory", ErrConfig, data), otherWAL)
	case disk.Inside(datadir.SnapDir(data), wal), disk.Inside(wal, datadir.SnapDir(data)):
		return hint.New(fmt.Errorf("%w: the WAL directory %s overlaps the directory of the database", ErrConfig, wal), otherWAL)
	}
	return nil
}

// memberName is the name of the directory in a data directory that contains the database.
const memberName = "member"

// innerWAL returns the path from the data directory to the WAL directory, as a list of names, if the restore creates
// the WAL directory there. Otherwise it returns nil. If the WAL directory already exists in the data directory, for example
// as a mount point, present is the entry of the data directory that leads to it.
func innerWAL(t Target) (names []string, present string) {
	data := absolute(t.DataDir)
	wal := absolute(cmp.Or(t.WALDir, datadir.WALDir(data)))
	rel, err := filepath.Rel(data, wal)
	if err != nil || !filepath.IsLocal(rel) {
		return nil, ""
	}

	names = strings.Split(rel, string(filepath.Separator))
	if _, err := os.Lstat(wal); err == nil && names[0] != memberName {
		return nil, names[0]
	}
	return names, ""
}

// addData plans the data directory, in its own part or inside root. wal is the result of innerWAL.
func (r *run) addData(b *build, data place, root *part, wal []string) {
	switch {
	case root != nil:
		b.top = b.addDir(root.path, filepath.Base(data.path))
	case data.exists:
		r.addEntries(b, data, wal)
		return
	default:
		b.top = r.addPart(b, data.partPath(), data.path)
	}

	b.snapDir = b.addDir(b.top, memberName, filepath.Base(datadir.SnapDir("")))
	if wal != nil {
		b.walDir = b.addDir(b.top, wal...)
	}
}

// addEntries plans the content of an existing data directory. It may be a mount point, which cannot be replaced, so each
// new entry is a part. The log comes first, for the reason that addWAL gives.
func (r *run) addEntries(b *build, data place, wal []string) {
	if wal != nil && wal[0] != memberName {
		entry := r.addPart(b, data.partPath(), filepath.Join(data.path, wal[0]))
		b.walDir = b.addDir(entry, wal[1:]...)
	}

	member := r.addPart(b, data.partPath(), filepath.Join(data.path, memberName))
	b.snapDir = b.addDir(member, filepath.Base(datadir.SnapDir("")))
	if wal != nil && wal[0] == memberName {
		b.walDir = b.addDir(member, wal[1:]...)
	}
}

// addPart plans a part at path that is renamed as a whole, and returns path.
func (r *run) addPart(b *build, path, to string) string {
	r.parts = append(r.parts, part{path: path, fs: b.fs, from: path, to: to})
	return path
}

// addDir plans the nested directories with these names in dir, and returns the path of the innermost one.
func (b *build) addDir(dir string, names ...string) string {
	for _, name := range names {
		dir = filepath.Join(dir, name)
		if !slices.Contains(b.dirs, dir) {
			b.dirs = append(b.dirs, dir)
		}
	}
	return dir
}

// addWAL plans a log directory that is not built with the data directory. Its part comes first. If the restore is
// killed after that, there is a log without a db, with which etcd does not start (see datadir.EncodeWAL). With a db
// but without a log, etcd would start as a new member.
func (r *run) addWAL(b *build, t Target) error {
	wal, err := examine(t.WALDir, "")
	if err != nil {
		return err
	}

	p := part{path: wal.partPath(), fs: r.FS, to: wal.path}
	p.fs.Owner = wal.owner
	if t.Like != "" {
		if wal.exists {
			return keepsItsOwner(wal)
		}
		p.fs.Owner = b.fs.Owner
	}

	p.from = p.path
	if wal.exists {
		p.from = filepath.Join(p.path, datadir.WALName(0, 0))
		p.to = filepath.Join(wal.path, datadir.WALName(0, 0))
	}

	b.walDir = p.path
	r.parts = append(r.parts, p)
	return nil
}

// examineParent checks the parent directory of all data directories.
func examineParent(path string) (place, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return place{}, err
	}

	p := place{path: abs}
	info, err := os.Stat(abs)
	switch {
	case os.IsNotExist(err):
		return p, p.examineAbsent()
	case err != nil:
		return place{}, fmt.Errorf("inspect %s: %w", abs, err)
	case !info.IsDir():
		return place{}, hint.New(fmt.Errorf("%w: %s is a file", ErrTarget, abs), "give a directory")
	}
	p.exists = true
	return p, nil
}

// absolute returns the absolute path. If there is no working directory, it returns path.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// build creates all files in the parts: one database, its copies, and the log and raft snapshot of every
// member.
func (r *run) build(ctx context.Context) error {
	dbs, err := r.createDBs()
	defer func() {
		for _, f := range dbs {
			f.Close()
		}
	}()
	if err != nil {
		return err
	}

	if err := r.fill(ctx, dbs); err != nil {
		return err
	}

	snap, err := datadir.EncodeSnap(r.Cluster)
	if err != nil {
		return err
	}
	var g errgroup.Group
	for i, m := range r.members {
		g.Go(func() error {
			if err := dbs[i].Sync(); err != nil {
				return err
			}
			return r.writeRaft(m, snap)
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}

	for _, m := range r.members {
		if m.mode != 0 {
			if err := m.fs.Chmod(m.top, m.mode); err != nil {
				return err
			}
		}
	}

	for _, part := range r.parts {
		if err := part.fs.SyncTree(part.path); err != nil {
			return err
		}
	}
	return nil
}

// createDBs creates the directories and an empty db for every member.
func (r *run) createDBs() (dbs []*durable.File, err error) {
	for _, m := range r.members {
		for _, dir := range m.dirs {
			if err := m.fs.Mkdir(dir); err != nil {
				return dbs, err
			}
		}
		f, err := m.fs.Create(m.db())
		if err != nil {
			return dbs, err
		}
		dbs = append(dbs, f)
	}
	return dbs, nil
}

// writeRaft writes the log and the raft snapshot of one member.
func (r *run) writeRaft(m build, snap []byte) error {
	wal, err := datadir.EncodeWAL(r.Cluster, m.id)
	if err != nil {
		return err
	}
	if err := m.fs.WriteFile(filepath.Join(m.walDir, datadir.WALName(0, 0)), wal); err != nil {
		return err
	}
	name := datadir.SnapName(datadir.InitialTerm, datadir.InitialIndex(r.Cluster))
	return m.fs.WriteFile(filepath.Join(m.snapDir, name), snap)
}

// resemble uses the owner, the SELinux label and the permissions of an existing directory for the new ones.
// It does not change the existing directory (I1).
func (b *build) resemble(like string, data place) error {
	if data.exists {
		return keepsItsOwner(data)
	}
	info, err := os.Stat(like)
	switch {
	case err != nil:
		return fmt.Errorf("find the owner for the new data: %w", err)
	case !info.IsDir():
		return fmt.Errorf("%w: %s, whose owner the new data should get, is not a directory", ErrConfig, like)
	}
	b.mode = info.Mode().Perm()
	b.fs.Owner, err = durable.OwnerOf(like)
	return err
}

func keepsItsOwner(p place) error {
	return hint.New(fmt.Errorf("%w: %s exists, and would keep its owner and SELinux label", ErrTarget, p.path), "choose a directory that does not exist yet")
}
