package service

import (
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"time"

	"github.com/prometheus/procfs"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
)

// Daemon is a running service of the host, such as the kubelet.
type Daemon struct {
	PID     int
	Args    []string // nil if they cannot be read
	Started time.Time
	Ticks   uint64 // time of the start in the kernel's clock ticks; unique together with the PID
}

// FindDaemon returns the process with a name in the proc file system that is mounted at mountPoint. It ignores
// zombies, and processes in other containers, which have another root directory.
func FindDaemon(mountPoint, name string) (d Daemon, found bool) {
	procs, err := procfs.NewFS(mountPoint)
	if err != nil {
		return Daemon{}, false
	}

	all, _ := procs.AllProcs() // without access to it, no process is found
	sort.Sort(all)
	for _, proc := range all {
		if comm, _ := proc.Comm(); comm != name || !onHost(mountPoint, proc.PID) {
			continue
		}

		stat, err := proc.Stat()
		if ended := err != nil || stat.State == "Z" || stat.State == "X"; ended {
			continue
		}
		if started, err := timeOf(mountPoint, stat.Starttime); err == nil {
			args, _ := proc.CmdLine()
			return Daemon{proc.PID, args, started, stat.Starttime}, true
		}
	}
	return Daemon{}, false
}

// onHost reports whether a process has the root directory of this process or of process 1. In a container that sees the
// processes of its host, process 1 has the host's. Without the permission to read the root directory, onHost reports
// whether the process may use this network.
func onHost(mountPoint string, pid int) bool {
	readable := func(root string) bool {
		_, err := os.Stat(root)
		return err == nil
	}
	process := filepath.Join(mountPoint, strconv.Itoa(pid))
	root := filepath.Join(process, "root")
	own := filepath.Join(mountPoint, "self", "root")
	if !readable(root) {
		return !otherNetwork(mountPoint, process)
	}
	return !readable(own) || same(root, own) || same(root, filepath.Join(mountPoint, "1", "root"))
}

// timeOf converts clock ticks since the boot to a time. It uses the uptime, because the kernel's time of the boot only
// has whole seconds.
func timeOf(mountPoint string, ticks uint64) (time.Time, error) {
	const ticksPerSecond = 100 // on all architectures
	text, err := bounded.ReadFile(filepath.Join(mountPoint, "uptime"), bounded.File)
	if err != nil {
		return time.Time{}, err
	}
	var uptime float64
	if _, err := fmt.Sscan(string(text), &uptime); err != nil {
		return time.Time{}, err
	}
	age := uptime - float64(ticks)/ticksPerSecond
	return time.Now().Add(-time.Duration(age * float64(time.Second))), nil
}
