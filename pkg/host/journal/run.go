package journal

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

const (
	planFile    = "plan.json"
	journalFile = "journal.jsonl"
	keptDir     = "kept"
)

// Run is an open run. This process can change it.
type Run struct {
	Name   string
	folder *Folder
	content
	log  *durable.File
	add  func(Record, []byte) error // replaces log, see Stored
	torn bool                       // the file may be longer than size, because a write failed or was interrupted
}

// content is the content of a run's files.
type content struct {
	plan    []byte
	records []Record
	size    int64 // size of the valid part of the journal in bytes
	state   State
}

// build creates the directory of a new run.
func (f *Folder) build(dir string, plan []byte) error {
	if err := f.fs.Mkdir(dir); err != nil {
		return err
	}
	if err := f.fs.Mkdir(filepath.Join(dir, keptDir)); err != nil {
		return err
	}
	if err := f.fs.WriteFile(filepath.Join(dir, planFile), plan); err != nil {
		return err
	}

	first, err := line(Record{Seq: 1, Time: f.now().UTC(), Event: Created, Plan: digest(plan)})
	if err != nil {
		return err
	}
	if err := f.fs.WriteFile(filepath.Join(dir, journalFile), first); err != nil {
		return err
	}

	return f.fs.SyncTree(dir)
}

func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

func line(r Record) ([]byte, error) {
	b, err := json.Marshal(r)
	return append(b, '\n'), err
}

// readRun reads a run and checks that it is consistent.
func readRun(dir string) (content, error) {
	text, err := bounded.ReadFile(filepath.Join(dir, journalFile), bounded.Journal)
	if err != nil {
		return content{}, unreadable(err)
	}
	return readContent(text, func() ([]byte, error) { return bounded.ReadFile(filepath.Join(dir, planFile), bounded.Journal) })
}

// readContent reads the text of a journal, and then the plan.
func readContent(text []byte, plan func() ([]byte, error)) (c content, err error) {
	records, good, err := parse(text)
	if err != nil {
		return c, err
	}
	if len(records) == 0 {
		return c, fmt.Errorf("%w: its journal is empty", ErrCorrupt)
	}

	c.records = records
	c.size = int64(good)
	for _, r := range records {
		if err := c.state.apply(r); err != nil {
			return c, fmt.Errorf("%w: line %d of its journal: %w", ErrCorrupt, r.Seq, err)
		}
	}

	if c.plan, err = plan(); err != nil {
		return c, unreadable(err)
	}
	if digest(c.plan) != records[0].Plan {
		return c, fmt.Errorf("%w: its plan has changed since it began", ErrCorrupt)
	}

	return c, nil
}

// reservedSize is the disk space in bytes that a journal gets in advance. A rollback records each step first, and the run
// may have failed because it has filled the disk. A usual journal has 5 KB. A longer one than this needs free space.
const reservedSize = 64 << 10

func (f *Folder) open(name string) (*Run, error) {
	r := &Run{Name: name, folder: f}
	if _, err := os.Lstat(r.Dir()); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNoRun, name)
	}

	var err error
	if r.content, err = readRun(r.Dir()); err != nil {
		return nil, fmt.Errorf("run %s: %w", name, err)
	}

	if r.log, err = f.fs.Append(filepath.Join(r.Dir(), journalFile)); err != nil {
		return nil, err
	}
	if r.state.Outcome == "" {
		_ = r.log.Reserve(reservedSize) // not all file systems can, and a run only needs it if the disk becomes full
	}

	// Sync the journal: another process may have written it without a sync, and the caller relies on its
	// content.
	if err := r.log.Sync(); err != nil {
		r.Close()
		return nil, err
	}

	r.torn = true // write checks the size
	return r, nil
}

// Dir returns the directory of the run.
func (r *Run) Dir() string { return filepath.Join(r.folder.Path, r.Name) }

// Plan returns the plan of the run.
func (r *Run) Plan() []byte { return bytes.Clone(r.plan) }

// State returns the state of the run.
func (r *Run) State() State { return r.state }

// Records returns all records of the journal.
func (r *Run) Records() []Record { return append([]Record(nil), r.records...) }

// Close closes the journal. It does not finish the run.
func (r *Run) Close() {
	if r.log != nil {
		_ = r.log.Close()
	}
}

// Intent records that a step begins.
func (r *Run) Intent(step string) error { return r.append(Record{Event: Intent, Step: step}) }

// Done records that a step is done.
func (r *Run) Done(step string) error { return r.append(Record{Event: Done, Step: step}) }

// Failed records that a step could not be done or undone.
func (r *Run) Failed(step string, why error) error {
	return r.append(Record{Event: Failed, Step: step, Error: why.Error(), Reason: reason.Of(why)})
}

// Undoing records that undoing a step begins.
func (r *Run) Undoing(step string) error { return r.append(Record{Event: Undoing, Step: step}) }

// Undone records that a step is undone.
func (r *Run) Undone(step string) error { return r.append(Record{Event: Undone, Step: step}) }

// Missing records that the run continues without a member.
func (r *Run) Missing(member string) error { return r.append(Record{Event: Missing, Member: member}) }

// Commit records that the run can no longer be rolled back.
func (r *Run) Commit() error { return r.append(Record{Event: Committed}) }

// Finish records how the run ended.
func (r *Run) Finish(o Outcome) error { return r.append(Record{Event: Finished, Outcome: o}) }

// append writes a record and syncs it. If that fails, the record is ignored, and the next one overwrites it.
func (r *Run) append(rec Record) error {
	rec.Seq = len(r.records) + 1
	rec.Time = r.folder.now().UTC()

	next := r.state
	next.Steps = append([]Step(nil), r.state.Steps...)
	if err := next.apply(rec); err != nil {
		return err
	}

	text, err := line(rec)
	if err != nil {
		return err
	}
	if r.add != nil {
		err = r.add(rec, text)
	} else {
		err = r.write(text)
	}
	if err != nil {
		return fmt.Errorf("journal of run %s: %w", r.Name, err)
	}

	r.records = append(r.records, rec)
	r.state = next
	r.size += int64(len(text))
	return nil
}

func (r *Run) write(text []byte) error {
	if r.torn {
		info, err := r.log.Stat()
		if err != nil {
			return err
		}
		if info.Size() != r.size {
			if err := r.log.Truncate(r.size); err != nil {
				return err
			}
		}
	}

	r.torn = true
	if _, err := r.log.Write(text); err != nil {
		return err
	}
	if err := r.log.Sync(); err != nil {
		return err
	}

	r.torn = false
	return nil
}

// File describes a copy of a file from before the run.
type File struct {
	Name   string      `json:"name"` // name of the copy in the run
	Path   string      `json:"path"` // path of the original
	SHA256 string      `json:"sha256"`
	Mode   fs.FileMode `json:"mode"` // permissions
	UID    int         `json:"uid"`
	GID    int         `json:"gid"`
}

// Keep copies a file into the run, with its exact content. If the run already has a copy with this name,
// Keep returns that one, because the run may have changed the original before a crash.
func (r *Run) Keep(name, path string) (File, error) {
	if name != filepath.Base(name) || name == "." || name == ".." || name == "/" {
		return File{}, fmt.Errorf("%w: %q is not a name for a file", ErrOrder, name)
	}

	for _, f := range r.state.Kept {
		if f.Name == name {
			return f, nil
		}
	}

	text, info, err := readRegular(path)
	if err != nil {
		return File{}, fmt.Errorf("keep %s: %w", path, err)
	}
	f := File{Name: name, Path: path, SHA256: digest(text), Mode: info.Mode().Perm()}
	f.UID, f.GID = durable.IDs(info)

	if err := r.store(name, text); err != nil {
		return File{}, fmt.Errorf("keep %s: %w", path, err)
	}
	return f, r.append(Record{Event: Kept, File: &f})
}

// store writes a copy before it is recorded in the journal. It replaces an incomplete copy of a killed
// process.
func (r *Run) store(name string, text []byte) error {
	path := filepath.Join(r.Dir(), keptDir, name)
	if err := r.folder.fs.RemoveAll(path); err != nil {
		return err
	}
	if err := r.folder.fs.WriteFile(path, text); err != nil {
		return err
	}
	return r.folder.fs.SyncDir(filepath.Dir(path))
}

// errNoFile is returned for a path that is not a regular file.
var errNoFile = errors.New("it is not a file")

// unreadable converts an error from reading a file of a run. It adds ErrCorrupt if the file is missing or
// not a regular file. After other errors, such as too many open files, the run may be intact.
func unreadable(err error) error {
	for _, damage := range []error{fs.ErrNotExist, errNoFile, syscall.ELOOP, syscall.EISDIR} {
		if errors.Is(err, damage) {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
	}
	return err
}

func readRegular(path string) ([]byte, fs.FileInfo, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|durable.NoFollow|durable.NoWait, 0)
	if err != nil {
		return nil, nil, err
	}
	defer file.Close()

	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = errNoFile
	}
	if err != nil {
		return nil, nil, err
	}

	text, err := bounded.Read(file, bounded.Journal)
	return text, info, err
}

// Read returns the content of a copy.
func (r *Run) Read(f File) ([]byte, error) { return readKept(r.Dir(), f) }

// Read returns the content of the run's copy with a name. folder is the directory of all runs.
func (s *Summary) Read(folder, name string) ([]byte, error) {
	for _, f := range s.State.Kept {
		if f.Name == name {
			return readKept(filepath.Join(folder, s.Name), f)
		}
	}
	return nil, fmt.Errorf("%w: run %s has no copy of %s", ErrCorrupt, s.Name, name)
}

func readKept(run string, f File) ([]byte, error) {
	text, _, err := readRegular(filepath.Join(run, keptDir, f.Name))
	if err != nil {
		return nil, unreadable(err)
	}
	if digest(text) != f.SHA256 {
		return nil, fmt.Errorf("%w: the copy %s has changed", ErrCorrupt, f.Name)
	}
	return text, nil
}

// Forget removes all copies. Their records stay in the journal.
func (r *Run) Forget() error {
	if err := r.folder.fs.RemoveAll(filepath.Join(r.Dir(), keptDir)); err != nil {
		return err
	}
	return r.folder.fs.SyncDir(r.Dir())
}

// Put writes a copy to path, which must not exist yet, with the original owner and permissions, and syncs
// it. The caller renames it to its final name.
func (r *Run) Put(f File, path string) error {
	text, err := r.Read(f)
	if err != nil {
		return err
	}

	fsys := durable.FS{Boundary: r.folder.fs.Boundary}
	if os.Geteuid() == 0 {
		fsys.Owner = &durable.Owner{UID: f.UID, GID: f.GID}
	}
	file, err := fsys.Create(path)
	if err != nil {
		return err
	}

	_, err = file.Write(text)
	if err == nil {
		err = file.Chmod(f.Mode)
	}
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
