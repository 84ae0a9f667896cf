//go:build e2e

package outage

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// directory is what certainly can be read in a data directory. A repair may find more.
type directory struct {
	on       *machine
	path     string      // on the machine
	inUse    bool        // etcd's flags name it
	identity os.FileInfo // of its directory member; nil if that is missing
	database writes      // nil if it is damaged
	log      writes      // up to the first damage
}

func (d directory) name() string { return d.on.Name + ":" + d.path }

// isReplaced reports whether the directory was in use, and other data has taken its place since it was read.
func (d directory) isReplaced() bool {
	now, err := os.Stat(filepath.Join(d.on.DataDir(), "member"))
	return d.inUse && err == nil && !os.SameFile(d.identity, now)
}

// directories reads the data directories of all machines, also of those that are off.
func (w *world) directories() (all []directory) {
	for _, m := range w.Machines {
		all = append(all, w.readDirectory(m, m.DataDir()))
		for _, member := range glob(m.Disk, "var/lib/*/member") {
			if dir := filepath.Dir(member); dir != m.DataDir() {
				all = append(all, w.readDirectory(m, dir))
			}
		}
	}
	return all
}

func (w *world) readDirectory(m *machine, dir string) directory {
	d := directory{on: m, path: strings.TrimPrefix(dir, m.Disk), inUse: dir == m.DataDir(), database: w.readDatabase(databaseIn(dir))}
	d.identity, _ = os.Stat(filepath.Join(dir, "member"))
	for _, segment := range segmentsIn(dir) {
		intact, _, _ := bytes.Cut(readUsed(segment), []byte(garbage))
		d.log = union(d.log, writesIn(intact))
	}
	return d
}

func glob(dir, pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(dir, pattern)) // the patterns are valid
	return paths
}

func databaseIn(dir string) string   { return filepath.Join(dir, "member/snap/db") }
func segmentsIn(dir string) []string { return glob(dir, "member/wal/*.wal") }

// readUsed returns a database or a file of a WAL, without most of its preallocated space. It returns nil if it is missing.
func readUsed(path string) (content []byte) {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	block := make([]byte, 256<<10)
	for {
		n, err := file.Read(block)
		if err != nil || bytes.Count(block[:n], []byte{0}) == n {
			return content
		}
		content = append(content, block[:n]...)
	}
}

// copyData copies the files of a data directory, with their times. Unlike cp, it does not read their preallocated space.
func (w *world) copyData(from, to string) {
	for _, source := range glob(from, "member/*/*") {
		info, err := os.Stat(source)
		if err != nil {
			continue // etcd has purged it
		}
		target := to + strings.TrimPrefix(source, from)
		kit.Must(w.t, os.MkdirAll(filepath.Dir(target), 0o700), os.WriteFile(target, readUsed(source), 0o600))
		kit.Must(w.t, os.Truncate(target, info.Size()), os.Chtimes(target, time.Time{}, info.ModTime()))
	}
	if info, err := os.Stat(filepath.Join(from, "member")); err == nil {
		kit.Must(w.t, os.MkdirAll(filepath.Join(to, "member"), 0o700), os.Chtimes(filepath.Join(to, "member"), time.Time{}, info.ModTime()))
	}
}

// readDatabase returns the writes in a database or a snapshot, or nil if it is missing or damaged.
func (w *world) readDatabase(path string) writes {
	content := readUsed(path)
	if content == nil {
		return nil
	}
	unlocked := filepath.Join(w.scratch, "db")
	kit.Must(w.t, os.WriteFile(unlocked, content, 0o600))

	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }() // bbolt panics at a damaged page
	db, err := bbolt.Open(unlocked, 0, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return nil
	}
	defer db.Close()
	var values []byte
	kit.Must(w.t, db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(_ []byte, bucket *bbolt.Bucket) error {
			return bucket.ForEach(func(_, value []byte) error {
				values = append(values, value...)
				return nil
			})
		})
	}))
	return writesIn(values)
}
