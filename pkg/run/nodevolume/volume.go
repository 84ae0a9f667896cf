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

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Run is the part of a run on the claims of one member.
type Run struct {
	ID string

	member *node.PodMember
	fs     durable.FS
	stat   func(path string) (fs.FileInfo, error)
}

// Open returns a run. It changes nothing.
func Open(m *node.PodMember, id string) (*Run, error) {
	if !notation.IsRunID(id) { // the ID becomes part of paths
		return nil, fmt.Errorf("%w: %q is not a run ID", ErrVolume, id)
	}
	r := &Run{ID: id, member: m, stat: os.Stat}
	if os.Geteuid() != 0 {
		return r, nil
	}
	like, err := r.like()
	if err == nil { // etcd's image may have another user than root
		r.fs.Owner, err = durable.OwnerOf(like)
	}
	return r, err
}

// like returns the directory whose owner etcd has.
func (r *Run) like() (string, error) {
	for _, dir := range []string{r.live(), r.file("old", "member"), r.member.Data.Path} {
		is, err := r.inspect(dir)
		if err != nil {
			return dir, err
		}
		if is == directory {
			return dir, nil
		}
	}
	return filepath.Dir(r.member.Data.Runs()), nil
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

// barrier returns the content of the file that takes the place of the data, and so keeps etcd from starting.
func (r *Run) barrier() []byte {
	return fmt.Appendf(nil, "Run %s of etcd-restore is not finished. This file keeps etcd from starting meanwhile.\n"+
		"The old data is in %s. The next steps: %s\n", r.ID, r.file("old"), hint.Plugin("status").Flag("statefulset", "NAMESPACE/NAME"))
}

// SetAside moves the data of the member to the directory of the run, and leaves a barrier. It waits until no etcd uses
// the data.
func (r *Run) SetAside(ctx context.Context) error {
	live, err := r.inspect(r.live())
	if err != nil {
		return err
	}

	into := "old"
	blocked := live == file
	if !blocked {
		if into, err = r.freeName(); err != nil {
			return err
		}
	}

	if err := r.makeDirs(r.member.Data.Path, r.file(into)); err != nil {
		return err
	}
	if !blocked {
		if err := r.block(ctx, r.file(into, "member")); err != nil {
			return err
		}
	}

	errs := []error{r.keep(r.liveLog(), r.logOf(into))}
	for _, path := range r.scriptFiles() {
		errs = append(errs, r.keep(path, r.file(into, filepath.Base(path))))
	}
	return errors.Join(errs...)
}

// freeName returns the name of a directory of the run that has no data yet.
func (r *Run) freeName() (string, error) {
	for name, n := "old", 1; ; name, n = "found-"+strconv.Itoa(n), n+1 {
		is, err := r.inspect(r.file(name, "member"))
		if err != nil {
			return name, err
		}
		if is != directory {
			return name, nil
		}
	}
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
	live, err := r.inspect(r.live())
	if err != nil {
		return err
	}

	if live == file {
		text, err := bounded.ReadFile(r.live(), bounded.File)
		if err != nil {
			return err
		}
		if !bytes.Equal(text, r.barrier()) {
			return nil // the barrier of a run that was given up stays
		}

		errs := []error{r.move(r.logOf("old"), r.liveLog())}
		for _, path := range r.scriptFiles() {
			errs = append(errs, r.move(r.file("old", filepath.Base(path)), path))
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
	data, err := r.inspect(member)
	if err != nil {
		return err
	}
	live, err := r.inspect(r.live())
	if err != nil {
		return err
	}

	if data == directory && live != directory {
		if err := r.exchange(member, r.live()); err != nil {
			return err
		}
	}

	for _, barrier := range []string{member, r.live()} {
		if err := r.removeFile(barrier); err != nil {
			return err
		}
	}
	return nil
}
