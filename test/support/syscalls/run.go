//go:build linux

package syscalls

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Run runs a command, and returns its system calls that can fail. If f is not nil, that call fails. The
// result of the command is in cmd.ProcessState.
func Run(cmd *exec.Cmd, f *Fault) ([]Site, error) {
	// The calls must be the same each time. The signal of a preemption would restart a call, which then counts twice.
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1")
	noLocks := f != nil && f.Site == Site{Name: "flock"}
	known := table()
	intercepted, err := Start(cmd, func(n uint32) bool { _, is := known[int32(n)]; return is || noLocks && n == unix.SYS_FCNTL })
	if err != nil {
		return nil, err
	}
	var sites []Site
	answered := make(chan error, 1)
	go func() { answered <- intercepted.answer(cmd, f, &sites) }()
	_ = cmd.Wait()
	return sites, <-answered
}

// answer records the calls, and continues all but the one of f. It continues those of the process's children.
func (l *Calls) answer(cmd *exec.Cmd, f *Fault, sites *[]Site) error {
	seen := map[Site]int{}
	for {
		c, ok, err := l.Next()
		if err != nil || !ok {
			return err
		}
		var site Site
		counts := false
		if _, err := os.Stat(fmt.Sprintf("/proc/%d/task/%d", cmd.Process.Pid, c.Thread)); err == nil {
			site, counts = identify(c, cmd.Dir)
		}
		if counts {
			seen[site]++
			site.Nth = seen[site]
			*sites = append(*sites, site)
		}
		if f != nil && (site == f.Site || f.Site == Site{Name: site.Name}) {
			err = l.Fail(c, f.Errno)
		} else {
			err = l.Continue(c)
		}
		if err != nil {
			return err
		}
	}
}

var random = regexp.MustCompile(`\d{8}T\d{6}Z-[\da-z]+|[\da-f]{12,}|\d{4,}`) // the first ones are names of runs

// Plain replaces the random numbers in a path, which differ in each run, and the working directory dir.
func Plain(path, dir string) string {
	if dir != "" {
		path = strings.ReplaceAll(path, dir, "NEW")
	}
	return random.ReplaceAllString(path, "N")
}

// identify returns the name and the file of a call. It returns false for files that the Go runtime reads.
func identify(c Call, dir string) (Site, bool) {
	s := table()[c.Number]
	if c.Number == unix.SYS_FCNTL {
		locks := []uint64{unix.F_GETLK, unix.F_SETLK, unix.F_SETLKW, unix.F_OFD_GETLK, unix.F_OFD_SETLK, unix.F_OFD_SETLKW}
		if !slices.Contains(locks, c.Args[1]) {
			return Site{}, false
		}
		s = table()[unix.SYS_FLOCK]
	}
	path := ""
	if s.named {
		path = c.Text(c.Args[s.arg])
		if at := c.File(c.Args[0]); !filepath.IsAbs(path) && s.arg == 1 && at != "" {
			path = filepath.Join(at, path)
		} else if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
	} else {
		path = c.File(c.Args[s.arg])
	}
	foreign := func(prefix string) bool { return strings.HasPrefix(path, prefix) }
	if path == "" || path == os.Args[0] || !foreign("/etc/kubernetes/") &&
		slices.ContainsFunc([]string{"/proc/", "/sys/", "/dev/", "/etc/", "/usr/", "pipe:", "anon_inode:"}, foreign) {
		return Site{}, false
	}
	if foreign("socket:") {
		path = "socket"
	}
	return Site{Name: s.name, Path: Plain(path, dir)}, true
}

// table returns the system calls with the errors that they return in practice.
func table() map[int32]system {
	return map[int32]system{
		unix.SYS_OPENAT:          {"openat", 1, true, []unix.Errno{unix.EMFILE, unix.EACCES}},
		unix.SYS_READ:            {"read", 0, false, []unix.Errno{unix.EIO}},
		unix.SYS_PREAD64:         {"pread", 0, false, []unix.Errno{unix.EIO}},
		unix.SYS_WRITE:           {"write", 0, false, []unix.Errno{unix.ENOSPC}},
		unix.SYS_PWRITE64:        {"pwrite", 0, false, []unix.Errno{unix.ENOSPC}},
		unix.SYS_FSYNC:           {"fsync", 0, false, []unix.Errno{unix.EIO}},
		unix.SYS_FDATASYNC:       {"fdatasync", 0, false, []unix.Errno{unix.EIO}},
		unix.SYS_FTRUNCATE:       {"ftruncate", 0, false, []unix.Errno{unix.ENOSPC}},
		unix.SYS_FALLOCATE:       {"fallocate", 0, false, []unix.Errno{unix.ENOSPC}},
		unix.SYS_MKDIRAT:         {"mkdirat", 1, true, []unix.Errno{unix.ENOSPC, unix.EACCES}},
		unix.SYS_RENAMEAT:        {"renameat", 1, true, []unix.Errno{unix.ENOSPC}},
		unix.SYS_RENAMEAT2:       {"renameat2", 1, true, []unix.Errno{unix.ENOSPC}},
		unix.SYS_LINKAT:          {"linkat", 1, true, []unix.Errno{unix.ENOSPC}},
		unix.SYS_FLOCK:           {"flock", 0, false, []unix.Errno{unix.ENOLCK}},
		unix.SYS_COPY_FILE_RANGE: {"copy_file_range", 0, false, []unix.Errno{unix.EIO}},
		unix.SYS_MMAP:            {"mmap", 4, false, []unix.Errno{unix.ENOMEM}},
		unix.SYS_GETDENTS64:      {"getdents", 0, false, []unix.Errno{unix.EIO}},
		unix.SYS_NEWFSTATAT:      {"fstatat", 1, true, []unix.Errno{unix.EACCES}},
		unix.SYS_FSTAT:           {"fstat", 0, false, []unix.Errno{unix.EIO}},
		unix.SYS_FSTATFS:         {"fstatfs", 0, false, []unix.Errno{unix.EIO}},
		unix.SYS_CONNECT:         {"connect", 0, false, []unix.Errno{unix.ETIMEDOUT}},
	}
}
