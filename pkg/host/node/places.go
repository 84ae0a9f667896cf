package node

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// places contains the directories of a node that may have data of etcd. All paths are those on the node.
type places struct {
	logs     map[string]string // each directory, with that of its WAL if a run has named one
	expected map[string]bool   // its name or a run suggests that it belongs to the node's etcd
	unused   []string          // a run has created it, and etcd was never started there
	searched []string          // directories whose entries were inspected

	current string   // the data directory, without links; "" while the search determines it
	mounted []string // mount points, as this program sees them
}

// searchDepth is the number of levels that are searched in the data directory, and next to it. The second level has the result
// of "mv etcd backup/", and of a second "cp -r etcd etcd.bak".
const searchDepth = 2

// maxEntries is the number of entries that are inspected in each directory of the second level. Other programs keep millions
// of files next to etcd's data.
const maxEntries = 1000

// places lists the directories of all runs, and those in and next to the data directory, which may be "".
func (l *inspector) places(dataDir string) *places {
	p := &places{logs: map[string]string{}, expected: map[string]bool{}, current: l.withoutLinks(dataDir)}
	p.mounted, _ = disk.ParseMountinfo(disk.Mountinfo) // without the table, other file systems are searched, too
	if p.current != "" {
		p.expect(p.current, "")
		l.list(p, p.current)
	}

	if m := l.facts.member; m != nil { // outside the PVC, a work pod only has its own files
		p.unused = []string{m.Data.Runs()}
		if m.Data.Claim != "" && m.Data.Claim != p.current {
			l.list(p, filepath.Dir(p.current))
		}
		return p
	}

	parents := p.addRuns(l.runs().Runs)
	for _, dir := range []string{nodesetup.DefaultDataDir, l.facts.Setup.OrDefault().Etcd.DataDir} {
		p.expect(dir, "")
		parents = append(parents, filepath.Dir(dir))
	}

	if p.current != "" {
		parents = append(parents, filepath.Dir(dataDir), filepath.Dir(p.current))
	}
	slices.Sort(parents)
	for _, parent := range slices.Compact(parents) {
		l.list(p, parent)
	}

	for path := range p.logs {
		if slices.Contains(parents, filepath.Dir(path)) && p.hasExpectedName(path) {
			p.expected[path] = true
		}
	}
	return p
}

// withoutLinks returns the target of a directory that is a link to another disk, or else the directory.
func (l *inspector) withoutLinks(dir string) string {
	if dir == "" || l.node.Path(dir) != dir { // below Config.Root, the target would be a path of this machine
		return dir
	}
	target, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return dir
	}
	return target
}

func (p *places) expect(path, wal string) {
	p.expected[path] = true
	if p.logs[path] == "" {
		p.logs[path] = wal
	}
}

// addRuns adds the directories in the plans of runs, and returns their parent directories.
func (p *places) addRuns(runs []journal.Summary) (parents []string) {
	for _, r := range runs {
		part := partOf(r)
		for data, wal := range map[string]string{part.OldDataDir: part.OldWALDir, part.NewDataDir: part.NewWALDir} {
			if data != "" {
				p.logs[data] = wal
				p.expected[data] = true
				parents = append(parents, filepath.Dir(data))
			}
		}
		if part.NewDataDir != "" && r.State.Outcome != journal.Complete && !r.State.Committed {
			p.unused = append(p.unused, part.NewDataDir)
		}
	}

	for _, earlier := range barrier.Read(runs).Earlier {
		if !earlier.Log { // in a mount point, the old data is below the path
			p.expect(filepath.Join(earlier.Dir, "old-"+earlier.Run), "")
		}
	}
	return parents
}

// hasExpectedName reports whether a directory has "etcd" in its name, or the name of the data directory with a suffix.
func (p *places) hasExpectedName(path string) bool {
	suffix, found := strings.CutPrefix(path, p.current)
	withSuffix := p.current != "" && found && strings.IndexAny(suffix, ".-_") == 0
	return withSuffix || strings.Contains(filepath.Base(path), "etcd")
}

// isUnused reports whether a directory is from a restore that is unfinished or was rolled back.
func (p *places) isUnused(path string) bool {
	contains := func(dir string) bool { return notation.Inside(path, dir) }
	return strings.Contains(path, ".part-") || slices.ContainsFunc(p.unused, contains)
}

// list adds the directories below dir, and records that it was searched.
func (l *inspector) list(p *places, dir string) {
	if l.addBelow(p, dir, searchDepth) == nil && !slices.Contains(p.searched, dir) {
		p.searched = append(p.searched, dir)
	}
}

// addBelow adds some levels of directories. It follows no links, so each directory is found under one name.
func (l *inspector) addBelow(p *places, dir string, levels int) error {
	limit := maxEntries
	if levels == searchDepth {
		limit = 0
	}
	entries, err := readDir(l.node.Path(dir), limit)
	if err != nil {
		return err
	}

	_, listed := p.logs[dir]
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		mayHang := slices.Contains(p.mounted, l.node.Path(path)) && !p.hasExpectedName(path) // as NFS does
		if !e.IsDir() || mayHang {
			continue
		}
		if e.Name() == "member" && listed { // its parent directory stands for it
			continue
		}

		p.logs[path] += ""
		if levels > 1 {
			_ = l.addBelow(p, path, levels-1) // the directory itself is still inspected
		}
	}
	return nil
}

// readDir returns at most limit entries of a directory, or all of them if limit is 0.
func readDir(dir string, limit int) ([]fs.DirEntry, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	entries, err := f.ReadDir(limit)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	return entries, err
}

// hasData reports whether a directory has a database or a WAL, in its subdirectory "member" or as a renamed "member".
func hasData(dir string) bool {
	files := datadir.MemberDirOf(dir)
	if _, err := os.Stat(files.DB()); err == nil {
		return true
	}
	segments, _ := os.ReadDir(files.WAL()) // missing in most directories
	return slices.ContainsFunc(segments, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".wal") })
}

// renamedFiles returns the files in the data directory that may be a renamed database, such as member/snap/db.bak and
// member/snap.old/db.
func (l *inspector) renamedFiles(dataDir string) (paths []string) {
	if dataDir == "" {
		return nil
	}

	member := datadir.MemberDir(filepath.Join(dataDir, "member"))
	dirs, _ := readDir(l.node.Path(string(member)), maxEntries) // it may have been moved, too
	for _, dir := range dirs {
		files, _ := readDir(l.node.Path(filepath.Join(string(member), dir.Name())), maxEntries) // fails for a file
		for _, file := range files {
			path := filepath.Join(string(member), dir.Name(), file.Name())
			temporary := strings.HasPrefix(file.Name(), "db.tmp") // of a defragmentation
			if strings.HasPrefix(file.Name(), "db") && file.Type().IsRegular() && path != member.DB() && !temporary {
				paths = append(paths, path)
			}
		}
	}
	return paths
}
