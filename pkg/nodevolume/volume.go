package nodevolume

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/podmember"
	"github.com/etcd-restore/etcd-restore/pkg/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/internal/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/internal/noderun"
)

// Run is the part of a run on the claims of one member.
type Run struct {
	ID string

	member *podmember.Member
	fs     durable.FS
}

// Open returns a run. It changes nothing.
func Open(m *podmember.Member, id string) (*Run, error) {
	if !noderun.IsID(id) { // the ID becomes part of paths
		return nil, fmt.Errorf("%w: %q is not the ID of a run", ErrVolume, id)
	}
	r := &Run{ID: id, member: m}
	var err error
	if os.Geteuid() == 0 { // etcd's image may have another user
		r.fs.Owner, err = durable.OwnerOf(r.like())
	}
	return r, err
}

// like returns the directory whose owner etcd has.
func (r *Run) like() string {
	for _, dir := range []string{r.live(), r.file("old", "member"), r.member.Data.Path} {
		if isDir(dir) {
			return dir
		}
	}
	return filepath.Dir(r.member.Data.Runs())
}

// live returns the path of the data that etcd uses.
func (r *Run) live() string { return filepath.Join(r.member.Data.Path, "member") }

// liveLog returns the directory of etcd's log, or "" if the log is in the data directory.
func (r *Run) liveLog() string {
	if r.member.WAL == nil {
		return ""
	}
	return r.member.WAL.Path
}

// file returns a path in the directory of the run.
func (r *Run) file(names ...string) string {
	return filepath.Join(append([]string{r.member.Data.Runs(), r.ID}, names...)...)
}

// logOf returns the directory of the log that belongs to a data directory of the run, or "" if the log is inside it.
func (r *Run) logOf(name string) string {
	if r.member.WAL == nil {
		return ""
	}
	return filepath.Join(r.member.WAL.Runs(), r.ID, name+"-wal")
}

// OldData returns the directories with the data that the run has replaced. wal is "" if the log is in dir.
func (r *Run) OldData() (dir, wal string) { return r.file("old"), r.logOf("old") }

// memberID is the file in which Bitnami's older scripts keep the ID of the member.
const memberID = "member_id"

// scriptFiles returns the files in which Bitnami's scripts describe the old member. With them, the scripts would update
// a member that no longer exists, or empty the data directory.
func (r *Run) scriptFiles() []string {
	if !r.member.Scripts {
		return nil
	}
	data := r.member.Data.Path
	files := []string{filepath.Join(data, memberID), filepath.Join(data, "new_member_envs")}
	if data != r.member.Data.Claim {
		files = append(files, filepath.Join(filepath.Dir(data), "member_removal.log"))
	}
	return files
}

// blocked reports whether a barrier keeps etcd from starting.
func (r *Run) blocked() bool { return isFile(r.live()) }

func (r *Run) barrier() []byte {
	return fmt.Appendf(nil, "Run %s of etcd-restore is not finished. This file keeps etcd from starting meanwhile.\n"+
		"The old data is in %s. The next steps: kubectl etcd-restore status --statefulset NAMESPACE/NAME\n", r.ID, r.file("old"))
}

// SetAside moves the data of the member to the directory of the run, and leaves a barrier. It waits until no etcd uses
// the data.
func (r *Run) SetAside(ctx context.Context) error {
	into := "old"
	for n := 1; !r.blocked() && isDir(r.file(into, "member")); n++ {
		into = "found-" + strconv.Itoa(n)
	}
	if err := r.makeDirs(r.member.Data.Path, r.file(into)); err != nil {
		return err
	}
	if !r.blocked() {
		if err := r.block(ctx, r.file(into, "member")); err != nil {
			return err
		}
	}
	errs := []error{r.keep(r.liveLog(), r.logOf(into))}
	for _, file := range r.scriptFiles() {
		errs = append(errs, r.keep(file, r.file(into, filepath.Base(file))))
	}
	return errors.Join(errs...)
}

// block replaces the data by a barrier in one step, and moves the data to aside.
func (r *Run) block(ctx context.Context, aside string) error {
	unlock, err := r.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := r.write(aside, r.barrier()); err != nil {
		return err
	}
	return r.exchange(aside, r.live())
}

// lock waits until no etcd uses the data, and keeps a starting one waiting until unlock.
func (r *Run) lock(ctx context.Context) (unlock func(), err error) {
	again := time.NewTicker(20 * time.Millisecond) // a new pod needs much longer to start
	defer again.Stop()
	for {
		dir, err := datadir.Open(r.member.Data.Path, datadir.Options{WALDir: r.liveLog()})
		if err == nil {
			return func() { _ = dir.Close() }, nil // it was only read
		}
		if !errors.Is(err, datadir.ErrInUse) { // the data is missing or damaged, so only a part can be locked
			if err = datadir.InUse(r.member.Data.Path); !errors.Is(err, datadir.ErrInUse) {
				return func() {}, nil
			}
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-again.C:
		}
	}
}

// PutBack undoes SetAside. If another program has removed the barrier, it leaves both data directories where they are.
func (r *Run) PutBack() error {
	if r.blocked() {
		if text, err := os.ReadFile(r.live()); err != nil || !bytes.Equal(text, r.barrier()) {
			return err // the barrier of a run that was given up stays
		}
		errs := []error{r.move(r.logOf("old"), r.liveLog())}
		for _, file := range r.scriptFiles() {
			errs = append(errs, r.move(r.file("old", filepath.Base(file)), file))
		}
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	if err := r.unblock(r.file("old", "member")); err != nil {
		return err
	}
	_ = os.Remove(r.file("old")) // only if it is empty
	return nil
}

// unblock replaces the barrier by the directory member in one step. If that directory does not exist, it only removes the
// barrier. It does nothing if etcd has other data.
func (r *Run) unblock(member string) error {
	if isDir(member) && !isDir(r.live()) {
		if err := r.exchange(member, r.live()); err != nil {
			return err
		}
	}
	for _, barrier := range []string{member, r.live()} {
		if isFile(barrier) {
			if err := errors.Join(r.fs.RemoveAll(barrier), r.fs.SyncDir(filepath.Dir(barrier))); err != nil {
				return err
			}
		}
	}
	return nil
}

// exchange gives live the content of other, and other that of live. At most one of them is a directory. On a file system
// that cannot exchange names, live is missing for a moment.
func (r *Run) exchange(other, live string) error {
	if _, err := os.Lstat(live); errors.Is(err, fs.ErrNotExist) {
		return r.fs.Rename(other, live)
	}
	if err := r.fs.Exchange(other, live); !errors.Is(err, durable.ErrNoExchange) {
		return err
	}
	if isFile(live) {
		return errors.Join(r.fs.RemoveAll(live), r.fs.Rename(other, live))
	}
	if err := errors.Join(r.fs.RemoveAll(other), r.fs.Rename(live, other)); err != nil {
		return err
	}
	return r.write(live, r.barrier())
}

// keep is like move, but chooses another name if to exists.
func (r *Run) keep(from, to string) error {
	free := to
	for n := 2; noderun.IsThere(free); n++ {
		free = to + "-" + strconv.Itoa(n)
	}
	return r.move(from, free)
}

// move renames a file or directory, if it exists. It replaces nothing.
func (r *Run) move(from, to string) error {
	if _, err := os.Lstat(from); from == "" || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := r.makeDirs(filepath.Dir(to)); err != nil {
		return err
	}
	return r.fs.Rename(from, to)
}

// write creates or replaces a small file. It never replaces a directory.
func (r *Run) write(path string, text []byte) error {
	part := r.file("part")
	if err := errors.Join(r.fs.RemoveAll(part), r.fs.WriteFile(part, text)); err != nil {
		return err
	}
	if isFile(path) {
		if err := r.fs.RemoveAll(path); err != nil {
			return err
		}
	}
	return r.fs.Rename(part, path)
}

// makeDirs creates directories with their parents.
func (r *Run) makeDirs(dirs ...string) error {
	for _, dir := range dirs {
		if isDir(dir) {
			continue
		}
		if err := r.makeDirs(filepath.Dir(dir)); err != nil {
			return err
		}
		if err := errors.Join(r.fs.Mkdir(dir), r.fs.SyncDir(filepath.Dir(dir))); err != nil {
			return err
		}
	}
	return nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func isFile(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular()
}
