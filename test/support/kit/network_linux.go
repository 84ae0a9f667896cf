package kit

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// OwnNetwork moves the tests of a package into a network namespace of their own. There, commands under test can
// only reach servers of the tests, also if they use default ports or ask for names. Call it first in TestMain. It
// runs the test binary again, and ends this process.
//
// If the machine permits no such namespace, OwnNetwork returns. So each test that relies on the isolation must call
// [NeedOwnNetwork].
func OwnNetwork() {
	if task := os.Getenv(ownNetwork); task != "" {
		if err := enableLoopback(); err != nil {
			fmt.Fprintln(os.Stderr, "own network:", err)
			os.Exit(1)
		}
		if task != runTests {
			os.Exit(0)
		}
		return
	}
	runtime.LockOSThread() // the child ends with this thread
	defer runtime.UnlockOSThread()
	// Ubuntu 24.04 creates the namespace, but denies its configuration. So a first child tries both.
	if out, err := isolated("probe").CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "no network namespace: %v\n%s", err, out)
		return
	}
	cmd := isolated(runTests)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Run(); cmd.ProcessState.ExitCode() < 0 { // it has not started, or a signal has ended it
		fmt.Fprintln(os.Stderr, "own network:", err)
		os.Exit(1)
	}
	os.Exit(cmd.ProcessState.ExitCode())
}

// isolated returns a command that runs this test binary in a new network namespace.
func isolated(task string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Env = append(os.Environ(), ownNetwork+"="+task)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() != 0 { // in a user namespace, any user can create networks
		cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	return cmd
}

// enableLoopback brings the loopback interface up, which is down in a new network.
func enableLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	loopback.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback)
}
