package agent

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Host is this machine.
type Host struct {
	Program string   // path of this program
	Folder  string   // for logs and locks, absolute
	Env     []string // environment of the job; a systemd unit only gets its PATH
}

// Detached is the result of Leave.
type Detached struct {
	Started bool   `json:"started"` // false if the job was already running
	PID     int    `json:"pid,omitempty"`
	Unit    string `json:"unit,omitempty"` // systemd unit of the job; "" if there is none
	Log     string `json:"log"`
}

// startTimeout limits how long a job may take to report that it has started.
const startTimeout = 30 * time.Second

// Leave starts a job, unless it is running.
func (h Host) Leave(ctx context.Context, j transport.Job) (Detached, error) {
	p, err := open(h.Folder, j.Name)
	if err != nil {
		return Detached{}, err
	}

	left := Detached{Log: p.log()}
	lock, err := p.take()
	if errors.Is(err, ErrJobRuns) {
		left.PID = p.pid()
		return left, nil
	} else if err != nil {
		return Detached{}, err
	}
	durable.Release(lock)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), startTimeout) // a dropped link must not leave it half started
	defer cancel()

	args := append([]string{JobVerb, h.Folder, j.Name}, j.Args...)
	left.Started, left.Unit, err = h.start(ctx, p, args)
	left.PID = p.pid()
	if err != nil && p.runs() { // another process has started it
		left.Started = false
		return left, nil
	}
	return left, err
}

// runs reports whether the job is running.
func (p place) runs() bool {
	lock, err := p.take()
	if err == nil {
		durable.Release(lock)
	}
	return errors.Is(err, ErrJobRuns)
}

// start starts the process, with systemd if possible.
func (h Host) start(ctx context.Context, p place, args []string) (started bool, unit string, err error) {
	if run, err := exec.LookPath("systemd-run"); err == nil && booted() {
		err = h.startUnit(ctx, run, p, args)
		if err == nil || p.runs() || ctx.Err() != nil {
			return err == nil, p.unit(), err
		}
	}
	err = h.startProcess(ctx, p, args)
	return err == nil, "", err
}

// booted reports whether systemd runs this machine, like sd_booted(3).
func booted() bool {
	info, err := os.Lstat("/run/systemd/system")
	return err == nil && info.IsDir()
}

// startUnit starts a systemd unit. For this type of unit, systemd-run waits until the
// process reports that it has started.
func (h Host) startUnit(ctx context.Context, run string, p place, args []string) error {
	command := []string{
		"--quiet", "--collect", "--no-ask-password", "--unit=" + p.unit(), "--service-type=notify",
		"--description=etcd-restore: " + p.name, "--property=KillMode=mixed",
	}
	for _, variable := range h.Env {
		if strings.HasPrefix(variable, "PATH=") { // the job has to find the programs that its checks have found
			command = append(command, "--setenv="+variable)
		}
	}

	command = append(command, "--", h.Program)
	for _, arg := range args {
		command = append(command, strings.ReplaceAll(arg, "$", "$$")) // systemd.service(5), COMMAND LINES
	}

	out, err := exec.CommandContext(ctx, run, command...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: systemd-run: %w: %s", ErrJobStart, err, bytes.TrimSpace(out))
	}
	return nil
}

// startProcess starts a process in a new session, and waits until it reports that it has
// started.
func (h Host) startProcess(ctx context.Context, p place, args []string) error {
	log, err := p.openLog()
	if err != nil {
		return err
	}
	defer log.Close()

	socket := &net.UnixAddr{Name: "@etcd-restore-" + rand.Text(), Net: "unixgram"} // an abstract socket, without a file
	listener, err := net.ListenUnixgram("unixgram", socket)
	if err != nil {
		return err
	}
	defer listener.Close()

	cmd := exec.Command(h.Program, args...)
	cmd.Dir = "/"
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = append(slices.Clone(h.Env), NotifySocket+"="+socket.Name)
	cmd.SysProcAttr = transport.Unattended()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%w: %w", ErrJobStart, err)
	}

	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	started := make(chan error, 1)
	go func() {
		_, err := listener.Read(make([]byte, 64))
		started <- err
	}()

	select {
	case err := <-started:
		return err
	case err := <-ended:
		if p.pid() == cmd.Process.Pid { // the job did start, and has already finished
			return nil
		}
		return hint.New(fmt.Errorf("%w: it ended immediately: %w", ErrJobStart, err), "read %s", hint.Path(p.log()))
	case <-ctx.Done():
		return errors.Join(ctx.Err(), cmd.Process.Kill())
	}
}
