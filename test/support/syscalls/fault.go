package syscalls

import (
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"
)

// Site identifies a system call in every run of the same command.
type Site struct {
	Name string // of the system call
	Path string // of its file, without random numbers
	Nth  int    // of the calls with this name and path
}

func (s Site) String() string { return fmt.Sprintf("%s %s (%d)", s.Name, s.Path, s.Nth) }

// Fault is a system call that fails. If its Site only has a name, all calls with that name fail. For "flock",
// these include the locks of fcntl.
type Fault struct {
	Site
	Errno unix.Errno
}

func (f Fault) String() string { return fmt.Sprintf("%s, %s", f.Site, f.Errno) }

// Faults returns the faults for the recorded calls of a command. For calls with the same name and path, it
// uses only the first three and the last one.
func Faults(sites []Site) (all []Fault) {
	last := map[Site]int{}
	for _, s := range sites {
		last[Site{Name: s.Name, Path: s.Path}] = s.Nth
	}
	for _, s := range sites {
		if s.Nth > 3 && s.Nth != last[Site{Name: s.Name, Path: s.Path}] {
			continue
		}
		for _, errno := range errnos(s) {
			all = append(all, Fault{s, errno})
		}
	}
	return all
}

// system is a system call that can fail.
type system struct {
	name   string
	arg    int  // of its file
	named  bool // it is a path, and not a descriptor
	errnos []unix.Errno
}

func errnos(c Site) []unix.Errno {
	for _, s := range table() {
		if s.name == c.Name && c.Path == "socket" && c.Name != "connect" {
			return []unix.Errno{unix.ECONNRESET}
		} else if s.name == c.Name {
			return s.errnos
		}
	}
	return nil
}

// blames matches errors that are wrong if the data is intact, but not the hint "this is not a sign of
// damage".
var blames = regexp.MustCompile(`(?i)damaged|corrupt|forged|truncated|mismatch|another (process|cluster|archiver|program)|in use|running etcd|there is no |is missing|[^s] is not an? |not an etcd|holds the lock`)

// Blame returns what is wrong with the output of a command that has worked on intact data, or "".
func Blame(output string) string {
	switch {
	case strings.Contains(output, "goroutine "), strings.Contains(output, "panic:"):
		return "it panics"
	case blames.MatchString(output):
		return "it blames " + blames.FindString(output)
	}
	return ""
}

// Judge returns what is wrong with the output of a command that has failed because of this fault, or "".
func (f Fault) Judge(output string) string {
	if wrong := Blame(output); wrong != "" {
		return wrong
	}
	grpc := f.Path == "socket" && (strings.Contains(output, "the connection broke off") || strings.Contains(output, "unreachable")) // gRPC replaces the error
	if !grpc && !strings.Contains(output, f.Errno.Error()) {
		return "it does not name the cause"
	}
	return ""
}
