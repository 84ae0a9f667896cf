package journal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// pollInterval is how often Follow checks whether a journal has grown.
const pollInterval = 100 * time.Millisecond

// Follow calls pass for every record of a run, including existing ones. It returns when the run is finished,
// when no process uses the directory anymore, when pass fails, or when ctx ends. It takes no lock. It
// returns the last state of the run, and whether a process still uses the directory.
func Follow(ctx context.Context, path, name string, pass func(Record) error) (s Summary, busy bool, err error) {
	s = Summary{Name: name}
	passed := 0
	size := int64(-1)

	tick := time.NewTicker(pollInterval)
	defer tick.Stop()

	for {
		busy = Busy(path) // before reading, because a process that has ended has written all its records
		if now := sizeOf(filepath.Join(path, name, journalFile)); now != size || !busy {
			content, err := readRun(filepath.Join(path, name))
			if err != nil {
				s.Err = err
				return s, busy, err
			}
			s.State = content.state
			s.Records = content.records
			s.Plan = content.plan
			size = now
		}

		for ; passed < len(s.Records); passed++ {
			if err := pass(s.Records[passed]); err != nil {
				return s, busy, err
			}
		}

		if s.State.Outcome != "" || !busy {
			return s, busy, nil
		}
		select {
		case <-ctx.Done():
			return s, busy, ctx.Err()
		case <-tick.C:
		}
	}
}

// sizeOf returns the size of a file, or -1 if it cannot be determined.
func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return -1
	}
	return info.Size()
}

// Signal is a message to the process that works on a run and has locked the directory. It is sent by
// creating an empty file next to the journal. The file is never removed, so that a signal cannot be revoked.
type Signal string

// The signals.
const (
	Go    Signal = "go"    // stop waiting
	Abort Signal = "abort" // roll back, even if Go was also sent

	// Release means that no controller manager or scheduler of the old cluster runs after the commit point of a restore.
	Release Signal = "release"
)

// Tell sends a signal to a run in the directory path. When Tell returns, the signal is synced to disk.
// Sending it again has no effect.
func Tell(path, run string, s Signal) error {
	if !isRun(run) {
		return fmt.Errorf("%w: %q", ErrNoRun, run)
	}
	dir := filepath.Join(path, run)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s", ErrNoRun, run)
	}
	var disk durable.FS
	if err := disk.WriteFile(filepath.Join(dir, string(s)), nil); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("send a signal to run %s: %w", run, err)
	}
	return disk.SyncDir(dir)
}

// Told reports whether the signal was sent to a run in the directory path.
func Told(path, run string, s Signal) (bool, error) {
	_, err := os.Lstat(filepath.Join(path, run, string(s)))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Told reports whether the signal was sent to the run.
func (r *Run) Told(s Signal) (bool, error) { return Told(r.folder.Path, r.Name, s) }
