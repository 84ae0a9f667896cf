// Package systemdtest runs a service under a systemd of its own, in a folder. It needs root, and
// systemd to be installed, not to run.
package systemdtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/linux"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// Service is one that is started when its node boots.
type Service struct {
	Name string
	Root string // of the node
}

// New makes one with this unit. It has a name of its own, since all of that name on this machine
// have one control group.
func New(t *testing.T, unit string) Service {
	t.Helper()
	root, err := os.MkdirTemp("", "sd") // a socket has a short name
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, os.RemoveAll(root)) })
	s := Service{filepath.Base(root) + ".service", root}
	wanted := filepath.Join(s.units(), "basic.target.wants")
	kit.Must(t, os.MkdirAll(wanted, 0o755), os.Symlink("../"+s.Name, filepath.Join(wanted, s.Name)),
		os.WriteFile(filepath.Join(s.units(), "basic.target"), []byte("[Unit]\nDescription=what is started first\n"), 0o600),
		os.WriteFile(filepath.Join(s.units(), s.Name), []byte(unit), 0o600))
	return s
}

func (s Service) units() string { return filepath.Join(s.Root, "etc/systemd/system") }

func (s Service) run() string { return filepath.Join(s.Root, "run") }

func (s Service) env() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "SYSTEMD_UNIT_PATH=" + s.units() + ":" + filepath.Join(s.Root, "usr/lib/systemd/system"), "XDG_RUNTIME_DIR=" + s.run(), "HOME=/nonexistent"}
}

// Systemctl returns the output of systemctl, which fails for units that do not run.
func (s Service) Systemctl(args ...string) string {
	ctl := exec.Command("systemctl", append([]string{"--user"}, args...)...)
	ctl.Env = s.env()
	out, _ := ctl.CombinedOutput()
	return strings.TrimSpace(string(out))
}

// Boot has systemd run what is in the folder, until stop or the test ends.
func (s Service) Boot(t *testing.T) (stop func()) {
	t.Helper()
	const program = "/lib/systemd/systemd"
	linux.NeedMounts(t)
	need.Program(t, program, "systemctl", "unshare")
	run := s.run()
	kit.Must(t, os.MkdirAll(run, 0o700))
	// It wants to see that systemd has booted the machine.
	cmd := exec.Command("unshare", "--mount", "--propagation", "private", "sh", "-c",
		"mount -t tmpfs none /run && mkdir -p /run/systemd/system && exec "+program+" --user --unit=basic.target")
	cmd.Env = s.env()
	cmd.SysProcAttr = linux.DiesWithParent(syscall.SysProcAttr{})
	kit.Must(t, cmd.Start())
	stop = sync.OnceFunc(func() {
		s.Systemctl("stop", s.Name)
		kit.Must(t, cmd.Process.Kill())
		_ = cmd.Wait() // it was killed
		kit.Must(t, os.RemoveAll(run))
	})
	t.Cleanup(stop)
	for end := time.Now().Add(time.Minute); s.Systemctl("is-active", "basic.target") != "active"; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("systemd does not start: %s", s.Systemctl("status"))
		}
	}
	return stop
}
