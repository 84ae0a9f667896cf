//go:build unix

package drill

import (
	"os/exec"
	"syscall"
)

// startTethered starts cmd in a process group that is killed when cut is called, or when this process ends in any way.
// The group includes the etcd that a wrapper script starts. Its leader is a shell that waits for the end of a pipe.
// etcd's image has no shell, and no scripts: only the signal of endWithParent applies there.
func startTethered(cmd *exec.Cmd) (cut func(), err error) {
	leader := exec.Command("/bin/sh", "-c", "read -r _\nkill -KILL 0")
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	pipe, err := leader.StdinPipe()
	if err != nil {
		return nil, err
	}

	cmd.SysProcAttr = endWithParent()
	if leader.Start() == nil {
		cmd.SysProcAttr.Setpgid = true
		cmd.SysProcAttr.Pgid = leader.Process.Pid
	}
	cut = func() {
		_ = pipe.Close()
		_ = leader.Wait() // it kills itself, too
	}

	if err := cmd.Start(); err != nil {
		cut()
		return nil, err
	}
	return cut, nil
}
