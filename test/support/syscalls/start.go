//go:build linux

package syscalls

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// numbers is the environment variable with the system calls to intercept, for the process that installs
// the filter.
const numbers = "SYSCALLS_NUMBERS"

// highest is higher than the number of any system call.
const highest = 512

// Begin installs the filter and executes the program, if Start started this process. Otherwise it does
// nothing.
func Begin() {
	list, is := os.LookupEnv(numbers)
	if !is {
		return
	}
	fmt.Fprintln(os.Stderr, "syscalls:", become(list, os.Args[1:])) // it returns only after an error
	os.Exit(1)
}

// Start starts cmd and intercepts the system calls that intercept selects. The program ends with the
// goroutine that calls Start.
func Start(cmd *exec.Cmd, intercept func(number uint32) bool) (*Calls, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("socketpair: %w", err)
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "ours"), os.NewFile(uintptr(pair[1]), "theirs")
	defer ours.Close()
	defer theirs.Close()
	var list []string
	for n := range uint32(highest) {
		if intercept(n) {
			list = append(list, strconv.FormatUint(uint64(n), 10))
		}
	}
	cmd.Env = append(cmd.Environ(), numbers+"="+strings.Join(list, ","))
	cmd.Args = append([]string{"/proc/self/exe", cmd.Path}, cmd.Args[1:]...)
	cmd.Path, cmd.Err = "/proc/self/exe", nil
	cmd.ExtraFiles = []*os.File{theirs} // descriptor 3
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // the kernel kills the program when the thread that started it ends
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	theirs.Close()
	calls, err := receive(pair[0])
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	return calls, err
}

// become installs the filter for this thread, sends its descriptor over descriptor 3, and replaces this
// process with the program. The filter stays.
func become(list string, program []string) error {
	path, err := exec.LookPath(program[0])
	if err != nil {
		return err
	}
	if err := os.Unsetenv(numbers); err != nil {
		return err
	}
	runtime.LockOSThread()
	fd, err := install(strings.Split(list, ","))
	if err != nil {
		return err
	}
	if err := unix.Sendmsg(3, []byte{0}, unix.UnixRights(fd), nil, 0); err != nil {
		return fmt.Errorf("send the filter: %w", err)
	}
	unix.CloseOnExec(3)
	unix.CloseOnExec(fd)
	return syscall.Exec(path, program, os.Environ())
}

// receive returns the descriptor that become sends.
func receive(socket int) (*Calls, error) {
	data, oob := make([]byte, 1), make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(socket, data, oob, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("receive the filter: %w", err)
	}
	messages, err := unix.ParseSocketControlMessage(oob[:n])
	if err != nil || len(messages) != 1 {
		return nil, fmt.Errorf("the program did not start: %d messages, %v", len(messages), err)
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return nil, err
	}
	return &Calls{fds[0]}, nil
}

// install installs a filter that intercepts the listed system calls.
func install(list []string) (int, error) {
	program := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 0}} // the number of the call
	for _, text := range list {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return 0, err
		}
		program = append(program, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1, K: uint32(n)},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	program = append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("no new privileges: %w", err)
	}
	prog := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&prog)))
	runtime.KeepAlive(program)
	if errno != 0 {
		return 0, fmt.Errorf("install the filter: %w", errno)
	}
	return int(fd), nil
}
