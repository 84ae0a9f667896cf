package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// output runs a short command in dir, and returns its standard output without surrounding space.
func output(ctx context.Context, dir, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that Ctrl-C does not end it
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}

// quitTimeout is the time that processes get to print their goroutines, and to close their output.
const quitTimeout = 10 * time.Second

// execute runs a command until it ends or ctx is done, and then kills the processes that it has started. After a
// timeout, they first receive SIGQUIT, so that the log shows where a test was waiting.
func execute(ctx context.Context, cmd *exec.Cmd) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, quitTimeout
	if err := cmd.Start(); err != nil {
		return err
	}
	group := -cmd.Process.Pid
	var result error // valid after ended is closed
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		result = cmd.Wait()
	}()
	select {
	case <-ended:
		kill(group)
		return result
	case <-ctx.Done():
	}
	// Children may have their own process groups. They must be found while their parents exist.
	all := append(descendants(cmd.Process.Pid), group)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		_ = syscall.Kill(group, syscall.SIGQUIT) // it may have just ended
		select {
		case <-ended:
			kill(all...)
			return ctx.Err()
		case <-time.After(quitTimeout):
		}
	}
	kill(all...)
	<-ended
	return ctx.Err()
}

// kill kills processes, and process groups for negative numbers.
func kill(ids ...int) {
	for _, id := range ids {
		_ = syscall.Kill(id, syscall.SIGKILL) // most of them have already ended
	}
}

// descendants returns the children of a process, their children, and so on. It returns none without /proc.
func descendants(pid int) []int {
	children := map[int][]int{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		stat, err := os.ReadFile(file)
		if err != nil {
			continue // the process has ended
		}
		var state string
		var parent int
		child, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if _, scanErr := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent); err == nil && scanErr == nil {
			children[parent] = append(children[parent], child)
		}
	}
	all := children[pid]
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
	}
	return all
}
