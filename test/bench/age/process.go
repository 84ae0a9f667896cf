package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// process is a running program.
type process struct {
	*exec.Cmd
	ended  chan struct{}
	memory int64 // highest resident memory, in bytes
	cpu    time.Duration
}

// start starts a program that only knows the store of the trial. log also receives its output. stop kills the
// program, and waits for its end.
func (r *trial) start(log io.Writer, program string, args ...string) (p *process, stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	p = &process{Cmd: exec.CommandContext(ctx, filepath.Join(r.bin, program), args...), ended: make(chan struct{})}
	p.Env = []string{"HOME=" + r.dir, "TMPDIR=" + r.dir, "ETCDCTL_ARCHIVE_KEY=" + r.keyFile("read.key", r.archive.Key.ReadingText())}
	if r.store != nil {
		for name, value := range r.store.Env() {
			p.Env = append(p.Env, name+"="+value)
		}
	}
	p.Stdout, p.WaitDelay = io.MultiWriter(r.output, log), time.Second
	p.Stderr = p.Stdout
	r.must(p.Start())
	go func() {
		_ = p.Wait() // ProcessState has the result
		close(p.ended)
	}()
	return p, func() { cancel(); <-p.ended }
}

func (r *trial) keyFile(name, text string) string {
	file := filepath.Join(r.dir, name)
	r.must(os.WriteFile(file, []byte(text), 0o600))
	return file
}

// command runs a program until it ends.
func (r *trial) command(program string, args ...string) []sample {
	p, stop := r.start(io.Discard, program, args...)
	defer stop()
	s := r.await(p, p.ended)
	if s.problem == "" && !p.ProcessState.Success() {
		s.problem = p.ProcessState.String()
	}
	return []sample{s}
}

// await returns the cost of a process from now until an event, its end, or the time limit.
func (r *trial) await(p *process, event <-chan struct{}) (s sample) {
	begun, cpu := time.Now(), p.cpu
	tick, limit := time.NewTicker(10*time.Millisecond), time.After(r.limit)
	defer tick.Stop()
	for s.took == 0 {
		select {
		case <-tick.C:
			p.update()
			continue
		case <-limit:
			s.problem = "not finished"
		case <-event:
		case <-p.ended:
			if event != p.ended {
				s.problem = p.ProcessState.String()
			}
		}
		s.took = time.Since(begun)
	}
	p.update()
	s.cpu, s.memory = p.cpu-cpu, p.memory
	if r.store != nil {
		s.Counts = r.store.Take()
	}
	return s
}

// update reads the memory and the processor time. The resource usage of an ended process would include the memory of
// its parent, which contains the archives.
func (p *process) update() {
	select {
	case <-p.ended:
		p.cpu = p.ProcessState.UserTime() + p.ProcessState.SystemTime()
		return
	default:
	}
	proc := fmt.Sprintf("/proc/%d/", p.Process.Pid)
	status, _ := os.ReadFile(proc + "status") // empty if the process has just ended
	_, peak, _ := bytes.Cut(status, []byte("VmHWM:"))
	var kB, user, system int64
	if _, err := fmt.Sscan(string(peak), &kB); err == nil {
		p.memory = kB << 10
	}
	stat, _ := os.ReadFile(proc + "stat")
	if fields := strings.Fields(string(stat)); len(fields) > 14 {
		if _, err := fmt.Sscan(fields[13]+" "+fields[14], &user, &system); err == nil {
			p.cpu = time.Duration(user+system) * 10 * time.Millisecond
		}
	}
}
