package task

import (
	"context"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// niceness is the CPU priority of background work, as in setpriority(2).
const niceness = 10

// LowerPriority lowers the CPU priority of this process until end is called. It does nothing if the process could not
// raise its priority again afterwards.
func LowerPriority() (end func()) {
	if !mayRaisePriority() {
		return func() {}
	}
	was, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return func() {}
	}
	was = 20 - was // getpriority(2) returns 20 minus the niceness
	if was >= niceness {
		return func() {}
	}
	renice(niceness)
	return func() { renice(was) }
}

// mayRaisePriority reports whether this process may raise its CPU priority.
func mayRaisePriority() bool {
	bounding, err := unix.PrctlRetInt(unix.PR_CAPBSET_READ, unix.CAP_SYS_NICE, 0, 0, 0)
	return err == nil && bounding == 1 && os.Geteuid() == 0
}

// renice sets the niceness of every thread, because setpriority(2) only changes one. New threads inherit it.
// renice ignores errors: a thread may have ended in the meantime.
func renice(to int) {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, t := range threads {
		if id, err := strconv.Atoi(t.Name()); err == nil {
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, to)
		}
	}
}

// DropFromPageCache removes a file that will not be read again from the page cache. Data that is not on disk yet remains
// there.
func DropFromPageCache(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }

// ahead is the number of bytes that the kernel reads for one request: its default read-ahead. It silently
// ignores the rest of a larger request.
const ahead = 128 << 10

// ReadAhead lets the kernel read a file into the page cache, because another process will soon read all of
// it. It does nothing if the file would fill more than a quarter of the memory. That only costs the other process
// time.
func ReadAhead(ctx context.Context, f *os.File) {
	var machine unix.Sysinfo_t
	info, err := f.Stat()
	if err != nil || unix.Sysinfo(&machine) != nil {
		return
	}
	if memory := uint64(machine.Totalram) * uint64(machine.Unit); uint64(info.Size()) > memory/4 {
		return
	}

	for at := int64(0); at < info.Size() && ctx.Err() == nil; at += ahead {
		if unix.Fadvise(int(f.Fd()), at, ahead, unix.FADV_WILLNEED) != nil {
			return
		}
	}
}
