package service

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// ErrUnit is returned if systemd cannot start, stop or inspect a unit.
var ErrUnit = errors.New("systemd")

// Systemd is a systemd service that runs one program.
type Systemd struct {
	Name string // such as etcd.service
	Root string // root directory of the node; default: /
	FS   durable.FS
}

// UnitState is the state of a service according to systemd.
type UnitState struct {
	Active     string    // such as active, activating, inactive, failed
	Since      time.Time // when Active changed; zero if it has never changed
	PID        uint32    // of its program; 0 if it is not running
	Restarts   uint32    // automatic restarts since it was started
	ExitCode   int32     // of its program's last exit
	Unable     bool      // systemd cannot execute the program, and will try again
	Error      string    // with which its program last ended, according to the journal; "" if it runs or the error is unknown
	run        string    // ID of the last run of the service; "" if there was none
	restarting bool      // its program has ended, and systemd will start it again
	job        bool      // systemd is about to start or stop it
	stale      bool      // its files have changed since systemd read them
}

// Ended reports whether the service has stopped and systemd will not start it again.
func (s UnitState) Ended() bool { return !s.job && (s.Active == "inactive" || s.Active == "failed") }

// blockingDropIn contains a condition that is never true. Its file name sorts last, because a later drop-in
// could reset the condition.
const blockingDropIn = `# The data of etcd is being replaced, or was replaced: see kubectl etcd-restore node runs.
# To unblock this service, remove this file and run systemctl daemon-reload.
[Unit]
ConditionPathExists=!/
`

func (s *Systemd) dropIns() string {
	return filepath.Join(s.Root, "/etc/systemd/system", s.Name+".d")
}

func (s *Systemd) dropIn() string { return filepath.Join(s.dropIns(), nodesetup.BlockingDropIn) }

// Blocked reports whether the service is blocked from starting.
func (s *Systemd) Blocked() (bool, error) {
	_, err := os.Lstat(s.dropIn())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Block blocks the service from starting. If the service is running, it keeps running until it is stopped.
func (s *Systemd) Block() error {
	is, err := s.Blocked()
	if err != nil {
		return err
	}
	if is {
		return nil
	}

	err = s.FS.Mkdir(s.dropIns())
	if err == nil {
		err = errors.Join(s.FS.Chmod(s.dropIns(), 0o755), s.FS.SyncDir(filepath.Dir(s.dropIns())))
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	part := s.dropIn() + ".part" // systemd ignores files with this extension
	if err := s.FS.RemoveAll(part); err != nil {
		return err
	}
	if err := s.FS.WriteFile(part, []byte(blockingDropIn)); err != nil {
		return err
	}
	return errors.Join(s.FS.Chmod(part, 0o644), s.FS.Rename(part, s.dropIn()))
}

// Unblock allows the service to start again, but does not start it.
func (s *Systemd) Unblock() error {
	is, err := s.Blocked()
	if err != nil {
		return err
	}
	if !is {
		return nil
	}

	if err := errors.Join(s.FS.RemoveAll(s.dropIn()), s.FS.SyncDir(s.dropIns())); err != nil {
		return err
	}
	_ = os.Remove(s.dropIns()) // fails if the directory contains other drop-ins
	return nil
}

// Stop stops the service and returns when its program has ended. The program is killed after grace, because
// an API server waits a minute for its clients.
func (s *Systemd) Stop(ctx context.Context, grace time.Duration) error {
	end := time.Now().Add(grace)
	return s.control(ctx, func(c *dbus.Conn) error {
		_, err := c.StopUnitContext(ctx, s.Name, "replace", nil)
		return err
	}, func(c *dbus.Conn, now UnitState) bool {
		if now.PID != 0 && time.Now().After(end) {
			_ = c.KillUnitWithTarget(ctx, s.Name, dbus.All, int32(syscall.SIGKILL)) // this fails if the program has just ended
		}
		return now.Ended()
	})
}

// Start starts the service and returns when its program is running, even if the program is not ready yet.
// systemd may briefly report a process for a program that it cannot execute: call UnitState later to check
// that.
func (s *Systemd) Start(ctx context.Context) error {
	return s.control(ctx, func(c *dbus.Conn) error {
		_ = c.ResetFailedUnitContext(ctx, s.Name) // otherwise systemd may refuse because of too many starts
		now, err := s.state(ctx, c)
		if err != nil {
			return err
		}
		if now.PID != 0 {
			return nil
		}
		_, err = c.RestartUnitContext(ctx, s.Name, "replace", nil) // a start would wait for RestartSec
		return err
	}, func(_ *dbus.Conn, now UnitState) bool { return now.PID != 0 })
}

// control makes systemd do something and waits until it is done. It does nothing if that is already the
// case.
func (s *Systemd) control(ctx context.Context, do func(*dbus.Conn) error, done func(*dbus.Conn, UnitState) bool) error {
	conn, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	before, err := s.state(ctx, conn)
	switch {
	case err != nil:
		return err
	case before.stale:
		err = conn.ReloadContext(ctx)
	case done(conn, before):
		return nil
	}
	if err == nil {
		err = do(conn)
	}
	if err != nil {
		return s.explain(err)
	}

	for {
		now, err := s.state(ctx, conn)
		switch {
		case err != nil:
			return err
		case done(conn, now):
			return nil
		case now.Ended():
			return s.explain(fmt.Errorf("it is %s", now.Active))
		case now.Unable:
			return s.explain(errors.New("it cannot start"))
		case now.restarting: // the program did run: callers that wait until it is ready find out more
			return nil
		}

		task.Wait(ctx, 50*time.Millisecond)
		if ctx.Err() != nil {
			return s.explain(fmt.Errorf("it is still %s: %w", now.Active, ctx.Err()))
		}
	}
}

// State returns the current state of the service.
func (s *Systemd) State(ctx context.Context) (UnitState, error) {
	conn, err := s.connect(ctx)
	if err != nil {
		return UnitState{}, err
	}
	defer conn.Close()
	now, err := s.state(ctx, conn)
	if now.PID == 0 && now.run != "" {
		now.Error = s.lastError(ctx, now.run)
	}
	return now, err
}

// lastError returns the error that the program has logged in a run of the service, or "". The ID of that run
// is an invocation ID of systemd.
func (s *Systemd) lastError(ctx context.Context, run string) string {
	return LastError(s.log(ctx, run))
}

// LogEnd returns the end of the log of the service's newest run, or "" if it is not known.
func (s *Systemd) LogEnd(ctx context.Context) string {
	now, err := s.State(ctx)
	if err != nil || now.run == "" {
		return ""
	}
	return LogEnd(s.log(ctx, now.run))
}

// log returns the last lines that the program has logged in a run of the service.
func (s *Systemd) log(ctx context.Context, run string) []string {
	return s.journal(ctx, "_SYSTEMD_INVOCATION_ID="+run)
}

// journal returns the last lines that these arguments of journalctl select.
func (s *Systemd) journal(ctx context.Context, selection ...string) []string {
	args := append([]string{"--output=cat", "--no-pager", "--quiet", "--lines=1000"}, selection...)
	if s.Root != "" {
		args = append(args, "--root="+s.Root)
	}
	out, _ := exec.CommandContext(ctx, "journalctl", args...).Output() // without a journal, the log is unknown
	return strings.Split(string(out), "\n")
}

func (s *Systemd) state(ctx context.Context, conn *dbus.Conn) (now UnitState, err error) {
	all, err := conn.GetAllPropertiesContext(ctx, s.Name)
	if err != nil {
		return now, s.explain(err)
	}

	now.Active, _ = all["ActiveState"].(string)
	now.PID, _ = all["MainPID"].(uint32)
	now.Restarts, _ = all["NRestarts"].(uint32)
	run, _ := all["InvocationID"].([]byte)
	now.run = hex.EncodeToString(run)

	// NeedDaemonReload does not detect new drop-in directories.
	barred, err := s.Blocked()
	read, _ := all["DropInPaths"].([]string)
	changed, _ := all["NeedDaemonReload"].(bool)
	now.stale = changed || barred != slices.Contains(read, s.dropIn())

	now.ExitCode, _ = all["ExecMainStatus"].(int32)
	if since, _ := all["StateChangeTimestamp"].(uint64); since != 0 {
		now.Since = time.UnixMicro(int64(since)) //nolint:gosec // microseconds, for a long time to come
	}
	if job, is := all["Job"].([]any); is && len(job) > 0 {
		now.job = job[0] != uint32(0)
	}

	now.restarting = !now.job && all["SubState"] == "auto-restart"
	ownExitCode := now.ExitCode >= 200 && now.ExitCode < 250 // of systemd, and not of the program
	now.Unable = now.restarting && (all["Result"] == "resources" || ownExitCode)
	return now, err
}

// connect connects to systemd directly, because a node may not have a D-Bus daemon.
func (s *Systemd) connect(ctx context.Context) (*dbus.Conn, error) {
	conn, err := dbus.NewConnection(func() (*godbus.Conn, error) {
		c, err := godbus.Dial("unix:path="+filepath.Join(s.Root, "/run/systemd/private"), godbus.WithContext(ctx))
		if err != nil {
			return nil, err
		}
		if err := c.Auth([]godbus.Auth{godbus.AuthExternal(strconv.Itoa(os.Getuid()))}); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		return c, nil
	})
	if err != nil {
		return nil, s.explain(err)
	}
	return conn, nil
}

func (s *Systemd) explain(err error) error {
	return hint.New(fmt.Errorf("%w: %s: %w", ErrUnit, s.Name, err), "see why: journalctl -n 50 -u %s", hint.Path(s.Name))
}
