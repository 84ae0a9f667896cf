package ssh

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// process is a running ssh.
type process struct {
	cmd   *exec.Cmd
	stdin io.WriteCloser
	log   tail // the end of its standard error
	ended chan struct{}
	err   error // valid after ended is closed
}

// command returns a command that runs in its own session, so that only this process receives Ctrl-C and uses the terminal.
func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = transport.Unattended()
	cmd.WaitDelay = transport.StopTime
	return cmd
}

// start starts a command. When its context ends, its input is closed, so that it stops.
func start(cmd *exec.Cmd) (*process, error) {
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}

	p := &process{cmd: cmd, stdin: stdin, ended: make(chan struct{})}
	cmd.Stderr = io.MultiWriter(&p.log, orDiscard(cmd.Stderr))
	cmd.Cancel = stdin.Close
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	go func() {
		p.err = cmd.Wait()
		close(p.ended)
	}()
	return p, nil
}

// endTime is how long a process may take to end after its input or its connection has ended.
const endTime = time.Second

// endsSoon waits for endTime at most, and reports whether the process has ended.
func (p *process) endsSoon() bool {
	select {
	case <-p.ended:
		return true
	case <-time.After(endTime):
		return false
	}
}

// end stops the process and waits until it has ended.
func (p *process) end() {
	_ = p.stdin.Close()
	if !p.endsSoon() {
		_ = p.cmd.Process.Kill()
		<-p.ended
	}
}

// exitCode returns the exit code of the command on the host. It returns false if ssh itself has failed. The process must
// have ended.
func (p *process) exitCode() (int, bool) {
	const ofSSH = 255
	code := p.cmd.ProcessState.ExitCode()
	return code, code >= 0 && code != ofSSH && (code != 0 || p.err == nil)
}

// lateError is returned if a login or the start of a command takes longer than this limit.
type lateError time.Duration

func (e lateError) Error() string { return fmt.Sprintf("no login within %s", time.Duration(e)) }

// await waits until a process is ready or has ended, and shows its messages meanwhile. Otherwise it ends the process, and
// returns an error. The time limit begins again after each question to the user.
func (l *link) await(ctx context.Context, p *process, d *dialog, ready func() (bool, error)) (err error) {
	defer func() {
		if err != nil {
			p.end()
		}
	}()

	tick := time.NewTicker(5 * time.Millisecond) // ssh does not announce the socket of a master
	defer tick.Stop()
	limit := l.limit()
	since := time.Now()

	for {
		done, err := ready()
		if err != nil {
			return err
		}
		if done || isClosed(p.ended) {
			return nil
		}

		if d.waiting.Load() > 0 || d.answered.Swap(false) {
			since = time.Now()
		} else if lines := d.unseen.take(messageDelay); len(lines) > 0 {
			l.show(lines)
			limit = l.approvalLimit()
		}
		if time.Since(since) > limit {
			return lateError(limit)
		}

		select {
		case <-p.ended:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case err := <-d.failed:
			return err
		case <-tick.C:
		}
	}
}

// whileRunning returns a context that also ends with the process.
func (p *process) whileRunning(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		select {
		case <-p.ended:
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
