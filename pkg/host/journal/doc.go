// Package journal records on disk what a run will do, is doing and has done, so that another process can
// resume the run or roll it back after a crash.
//
//	/var/lib/etcd-restore/            the directory of all runs, locked while a process uses it
//	  20261126T120000Z-4f2a9c/        a run; renamed to this name once its files are complete
//	    plan.json                     what the run will do; never changes
//	    journal.jsonl                 what has happened, one event per line
//	    kept/etcd.yaml                copies of files from before the run
//	    go, abort                     signals to the running process
//
// Each line is synced to disk before any work that depends on it: the line that announces a step before the
// step begins, and the line that reports its result before the next step begins. So a crash can leave only
// three things:
//   - a step that was announced and may be done: the step itself must find out whether it is
//   - an incomplete last line, which is ignored and overwritten
//   - an incomplete run, which the next process removes
//
// The first line contains the digest of the plan. The plan and the journal contain facts, never commands
// (I10). Only their owner can read the directory.
package journal

import (
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

var (
	// ErrLocked is returned while another process uses the directory.
	ErrLocked = reason.New(reason.RunLocked, "another process is already running")
	// ErrUnfinished is returned by Create if an earlier run is not finished.
	ErrUnfinished = reason.New(reason.RunUnfinished, "a restore, rejoin or rebuild is not finished")
	// ErrNoRun is returned if there is no run with this name, or no unfinished run.
	ErrNoRun = reason.New(reason.NoSuchRun, "no such restore or rejoin")
	// ErrCorrupt is returned if files of a run are missing, changed or damaged.
	ErrCorrupt = reason.New(reason.RunDamaged, "the restore record is damaged")
	// ErrFolder is returned for a directory that other users can write to.
	ErrFolder = errors.New("directory is not safe")
	// ErrOrder is returned for an event that cannot follow the earlier ones. This is a bug in the caller.
	ErrOrder = errors.New("event out of order")
)
