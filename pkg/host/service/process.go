package service

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// ErrHidden is returned for a directory that exists only in the container of a process.
var ErrHidden = errors.New("directory is not on this machine")

// Process is a running program.
type Process struct {
	PID  int
	Args []string          // the first one is the program's name
	Env  map[string]string // empty if the caller is not root
	Dir  string            // working directory; "" if it is not known
	Unit string            // systemd service that it belongs to; "" if there is none

	Docker string // ID of its container in Docker; "" if there is none

	proc procfs.Proc
}

// FindProcesses returns the processes of a program that have the root directory root. If root is "" or /, it also
// returns processes in other root directories that use this machine's network, such as the containers of a
// control plane. That excludes clusters for tests that run in containers, because these have their own
// network. Processes that only print the program's version are ignored.
func FindProcesses(program, root string) (found []Process) {
	all, err := procfs.AllProcs()
	if err != nil { // without access to /proc, no process is found
		return nil
	}
	for _, proc := range all {
		if args, runs := arguments(proc, program); runs && !slices.Contains(args, "--version") && belongs(proc, root) {
			found = append(found, readProcess(proc, args))
		}
	}
	return found
}

// Writers returns the other processes that have any of these files open for writing, in all containers. Missing
// files are ignored.
func Writers(files ...string) (found []Process, err error) {
	var infos []fs.FileInfo
	for _, file := range files {
		info, err := os.Stat(file)
		if err == nil {
			infos = append(infos, info)
		} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) { // a barrier is a file in place of a directory
			return nil, err
		}
	}

	all, err := procfs.AllProcs()
	if err != nil {
		return nil, err
	}
	for _, proc := range all {
		if proc.PID != os.Getpid() && writes(proc, infos) {
			args, _ := proc.CmdLine() // fails if the process has just ended
			found = append(found, readProcess(proc, args))
		}
	}
	return found, nil
}

// writes reports whether a process has any of these files open for writing.
func writes(proc procfs.Proc, files []fs.FileInfo) bool {
	descriptors, _ := os.ReadDir(dir(proc, "fd")) // fails if the process has just ended
	for _, fd := range descriptors {
		link := dir(proc, "fd", fd.Name())
		name, _ := os.Readlink(link)
		named := func(f fs.FileInfo) bool { return f.Name() == path.Base(name) }
		if !slices.ContainsFunc(files, named) { // Stat could block for other files, for example on a network file system
			continue
		}

		opened, err := os.Stat(link)
		if err != nil || !slices.ContainsFunc(files, func(f fs.FileInfo) bool { return os.SameFile(f, opened) }) {
			continue
		}

		info, err := proc.FDInfo(fd.Name())
		if err != nil {
			continue // it was just closed
		}
		const accessMode = 3 // O_ACCMODE of Linux: 0 is O_RDONLY
		if flags, err := strconv.ParseInt(info.Flags, 8, 64); err != nil || flags&accessMode != 0 {
			return true
		}
	}
	return false
}

// arguments returns the arguments of a process, and whether it runs a program, even if it has changed its name.
func arguments(proc procfs.Proc, program string) (args []string, runs bool) {
	// Read the file before the arguments. Otherwise an exec in between would pair the new file with the old arguments.
	file, _ := proc.Executable() // "" if the caller is not root
	args, err := proc.CmdLine()
	if err != nil || len(args) == 0 { // the process has just ended, or exec has not set them yet
		return nil, false
	}
	file = strings.TrimSuffix(file, " (deleted)")
	name, _, _ := strings.Cut(strings.Join(args, " "), " ")
	return args, path.Base(file) == program || path.Base(name) == program
}

func belongs(proc procfs.Proc, root string) bool {
	own := cmp.Or(root, "/")
	if same(own, dir(proc, "root")) {
		return true
	}
	return own == "/" && !otherNetwork(procfs.DefaultMountPoint, dir(proc))
}

// otherNetwork reports whether a process is known to have another network namespace than this program. proc is the mount
// point of the proc file system, and process is the directory of the process in it. Only root can read the link ns/net,
// but the files in net are readable for all users, and each namespace has its own.
func otherNetwork(proc, process string) bool {
	theirs, err := os.Stat(filepath.Join(process, "net", "dev"))
	if err != nil {
		return false
	}
	ours, err := os.Stat(filepath.Join(proc, "self", "net", "dev"))
	return err == nil && !os.SameFile(theirs, ours)
}

func dir(proc procfs.Proc, below ...string) string {
	return filepath.Join(append([]string{procfs.DefaultMountPoint, strconv.Itoa(proc.PID)}, below...)...)
}

func same(a, b string) bool {
	x, err := os.Stat(a + "/.")
	if err != nil {
		return false
	}
	y, err := os.Stat(b + "/.")
	return err == nil && os.SameFile(x, y)
}

// dockerGroup matches the control group of a container, with Docker's own driver for control groups and with systemd's.
var dockerGroup = regexp.MustCompile(`/docker[/-]([0-9a-f]{64})`)

func readProcess(proc procfs.Proc, args []string) Process {
	p := Process{PID: proc.PID, Args: args, Env: map[string]string{}, proc: proc}
	variables, _ := proc.Environ() // empty if the caller is not root
	for _, variable := range variables {
		if name, value, is := strings.Cut(variable, "="); is {
			p.Env[name] = value
		}
	}

	p.Dir, _ = proc.Cwd() // empty if the caller is not root
	groups, _ := proc.Cgroups()
	for _, group := range groups {
		if id := dockerGroup.FindStringSubmatch(group.Path); id != nil {
			p.Docker = id[1]
		}
		for part := range strings.SplitSeq(group.Path, "/") {
			if strings.HasSuffix(part, ".service") {
				p.Unit = part
			}
		}
	}
	return p
}

// Runs reports whether the process runs a program.
func (p *Process) Runs(program string) bool {
	_, runs := arguments(p.proc, program)
	return runs
}

// StartedBefore reports whether the process is known to have started before a point in time.
func (p *Process) StartedBefore(then time.Time) bool {
	stat, err := p.proc.Stat()
	if err != nil {
		return false
	}
	started, err := timeOf(procfs.DefaultMountPoint, stat.Starttime)
	return err == nil && started.Before(then)
}

// File returns the path by which this program can access a file of the process. A container has other
// paths.
func (p *Process) File(name string) string {
	if same("/", dir(p.proc, "root")) {
		return name
	}
	return filepath.Join(dir(p.proc, "root"), name)
}

// HostPath returns the path on this machine for a directory of the process. It returns ErrHidden if the
// directory exists only in the container.
func (p *Process) HostPath(name string) (string, error) {
	if p.File(name) == name || same(name, p.File(name)) {
		return name, nil
	}

	theirs, err := p.proc.MountInfo()
	if err != nil {
		return "", err
	}
	ours, err := ownMounts()
	if err != nil {
		return "", err
	}

	at := slices.IndexFunc(theirs, func(m *procfs.MountInfo) bool { return m.MountPoint == "/" })
	for i, m := range theirs { // find the innermost mount; if there are several at that path, the last one
		if notation.Inside(name, m.MountPoint) && (at < 0 || len(m.MountPoint) >= len(theirs[at].MountPoint)) {
			at = i
		}
	}
	if at < 0 || theirs[at].MountPoint == "/" {
		return "", ErrHidden
	}

	rest, _ := notation.Below(name, theirs[at].MountPoint)
	source := path.Join(theirs[at].Root, rest) // path on its file system
	// A directory can have several paths, as /var has with OSTree. Manifests name the one in the bind mount.
	slices.SortStableFunc(ours, func(a, b *procfs.MountInfo) int { return len(b.Root) - len(a.Root) })
	for _, m := range ours {
		if rest, inside := notation.Below(source, m.Root); inside && m.MajorMinorVer == theirs[at].MajorMinorVer {
			if here := path.Join(m.MountPoint, rest); same(here, p.File(name)) {
				return here, nil
			}
		}
	}
	return "", ErrHidden
}

// ownMounts returns the mounts below the root directory of this process. Its own table is empty if it has changed its root
// directory from a container's to the node's.
func ownMounts() ([]*procfs.MountInfo, error) {
	own, err := procfs.GetMounts()
	if err == nil && len(own) == 0 {
		return procfs.GetProcMounts(1)
	}
	return own, err
}
