// Package kubelet finds the kubelet of this node, checks its health, and restarts it.
// It uses /proc and the kubelet's health port, so it works without an API server.
package kubelet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/hint"
	"github.com/etcd-restore/etcd-restore/internal/reason"
	processes "github.com/etcd-restore/etcd-restore/pkg/internal/host/process"
)

// DefaultHealthz is the default address of the kubelet's health port.
const DefaultHealthz = "127.0.0.1:10248"

var (
	// ErrNotRunning is returned if no kubelet runs on the node.
	ErrNotRunning = reason.New(reason.NoKubelet, "the kubelet is not running")
	// ErrUnhealthy is returned for a kubelet that runs, but is not healthy or does not answer.
	ErrUnhealthy = errors.New("the kubelet is not healthy")
	// ErrRestart is returned if the kubelet could not be restarted.
	ErrRestart = errors.New("the kubelet did not start again")
)

// State describes a running kubelet.
type State struct {
	PID     int
	Started time.Time
	Healthy error // nil if the kubelet is healthy
}

// startupTime is how long after its start a kubelet may not answer yet.
const startupTime = 10 * time.Second

// Find finds the kubelet and checks its health at the address healthz, such as
// DefaultHealthz. If the kubelet has only just started, Find repeats the check until it
// succeeds, until the kubelet had time to start, or until the context ends.
func Find(ctx context.Context, healthz string) (State, error) { return inspect(ctx, "/proc", healthz) }

func inspect(ctx context.Context, proc, healthz string) (State, error) {
	p, err := find(proc)
	if err != nil {
		return State{}, err
	}
	s := State{PID: p.pid, Started: p.started, Healthy: checkHealth(ctx, healthz)}
	for s.Healthy != nil && time.Since(p.started) < startupTime && pause(ctx) {
		s.Healthy = checkHealth(ctx, healthz)
	}
	return s, nil
}

// pause waits before the next check. It returns false if the context has ended.
func pause(ctx context.Context) bool {
	timer := time.NewTimer(100 * time.Millisecond)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// checkHealth reads /healthz. There, the kubelet also checks that its sync loop, which
// reads the manifests, has run recently.
func checkHealth(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/healthz", nil)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnhealthy, err)
	}
	client := http.Client{Transport: &http.Transport{Proxy: nil, DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return hint.New(fmt.Errorf("%w: %w", ErrUnhealthy, err), "check its log: journalctl -u kubelet -n 50")
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 1024))
	if resp.StatusCode != http.StatusOK {
		return hint.New(fmt.Errorf("%w: %s: %q", ErrUnhealthy, resp.Status, body), "check its log: journalctl -u kubelet -n 50")
	}
	return nil
}

// defaultRootDir is the default of the kubelet's flag --root-dir.
const defaultRootDir = "/var/lib/kubelet"

// PodDirs returns the directory in which the kubelet of this node has a directory for each
// pod. It depends on the kubelet's command line. The path is also valid in a container that
// sees the processes of the node.
func PodDirs() string { return podDirs("/proc") }

func podDirs(proc string) string {
	dir := defaultRootDir
	if p, err := find(proc); err == nil {
		line, _ := os.ReadFile(filepath.Join(proc, strconv.Itoa(p.pid), "cmdline"))
		words := strings.Split(string(line), "\x00")
		for i, word := range words {
			name, value, ok := strings.Cut(word, "=")
			if name = strings.ReplaceAll(name, "_", "-"); name != "--root-dir" { // the kubelet accepts both
				continue
			}
			if !ok && i+1 < len(words) {
				value = words[i+1]
			}
			dir = value
		}
	}
	if dir == defaultRootDir {
		return filepath.Join(dir, "pods")
	}
	return filepath.Join(proc, "1", "root", dir, "pods") // containers mount only the default directory
}

type process struct {
	pid     int
	started time.Time
	ticks   string // time of the start in the kernel's clock ticks; unique together with the pid
}

// find finds the kubelet among the processes in proc. It ignores kubelets in other
// containers, which have another root directory.
func find(proc string) (process, error) {
	dirs, err := filepath.Glob(filepath.Join(proc, "[0-9]*"))
	if err != nil {
		return process{}, err
	}
	for _, dir := range dirs {
		name, err := os.ReadFile(filepath.Join(dir, "comm"))
		if err != nil || string(bytes.TrimSpace(name)) != "kubelet" || !sameRoot(proc, dir) {
			continue
		}
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil {
			continue
		}
		ticks, started, err := startOf(proc, dir)
		if err != nil { // the process has ended
			continue
		}
		return process{pid, started, ticks}, nil
	}
	return process{}, hint.New(ErrNotRunning, "start it: systemctl start kubelet")
}

// sameRoot reports whether a process has the root directory of this process or of process 1.
// In a container that sees the processes of its host, process 1 has the host's. Without the
// permission to read the root directory, sameRoot reports whether the process may use this network.
func sameRoot(proc, dir string) bool {
	other, err := os.Stat(filepath.Join(dir, "root", "."))
	if err != nil {
		return !processes.OtherNetwork(proc, dir)
	}
	for _, process := range []string{"self", "1"} {
		own, err := os.Stat(filepath.Join(proc, process, "root", "."))
		if process == "self" && err != nil || err == nil && os.SameFile(own, other) {
			return true
		}
	}
	return false
}

// ticksPerSecond is the unit of times in /proc, on all architectures.
const ticksPerSecond = 100

// startOf returns when a process started, from field 22 of its stat file, which has ticks
// since the boot. See proc_pid_stat(5). For a zombie, it returns an error.
func startOf(proc, dir string) (ticks string, started time.Time, err error) {
	stat, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return "", time.Time{}, err
	}
	// The name in field 2 can contain any character, also a parenthesis.
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) < 20 {
		return "", time.Time{}, fmt.Errorf("%s/stat: %d fields", dir, len(fields))
	}
	if state := string(fields[0]); state == "Z" || state == "X" {
		return "", time.Time{}, fmt.Errorf("%s/stat: the process has ended", dir)
	}
	ticks = string(fields[19])
	n, err := strconv.ParseInt(ticks, 10, 64)
	if err != nil {
		return "", time.Time{}, err
	}
	uptime, err := os.ReadFile(filepath.Join(proc, "uptime"))
	if err != nil {
		return "", time.Time{}, err
	}
	word, _, _ := bytes.Cut(uptime, []byte(" "))
	up, err := strconv.ParseFloat(string(word), 64)
	if err != nil {
		return "", time.Time{}, err
	}
	age := up - float64(n)/ticksPerSecond
	return ticks, time.Now().Add(-time.Duration(age * float64(time.Second))), nil
}

// restartTimeout includes the 10 s that systemd waits with kubeadm's unit before it
// starts the kubelet again.
const restartTimeout = 30 * time.Second

// Restart starts or restarts the kubelet and waits until it is healthy. With systemd, it
// restarts the unit. Otherwise it terminates the kubelet, and the node's own supervisor has
// to start it again.
//
// A kubelet adopts the containers that run when it starts. If it restarts after a manifest was
// removed and before the containers of that pod have ended, they run forever. So the caller
// first has to wait until they have ended.
func Restart(ctx context.Context, healthz string) error {
	return restart(ctx, "/proc", end, healthz)
}

// restart finds kubelets in proc. end has to end the kubelet with a process ID, which is 0 if
// there is no kubelet, and to cause that another one starts.
func restart(ctx context.Context, proc string, end func(context.Context, int) error, healthz string) error {
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	before, err := find(proc)
	if err != nil && !errors.Is(err, ErrNotRunning) {
		return err
	}
	if err := end(ctx, before.pid); err != nil {
		return fmt.Errorf("%w: %w", ErrRestart, err)
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		now, err := find(proc)
		if err == nil && now.pid == before.pid && now.ticks == before.ticks {
			err = fmt.Errorf("process %d has not ended", before.pid)
		}
		if err == nil {
			err = checkHealth(ctx, healthz)
		}
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return hint.New(fmt.Errorf("%w: %w: %w", ErrRestart, context.Cause(ctx), err), "run systemctl restart kubelet, then check its log: journalctl -u kubelet -n 50")
		case <-tick.C:
		}
	}
}

func end(ctx context.Context, pid int) error {
	if _, err := os.Stat("/run/systemd/system"); err == nil {
		out, err := exec.CommandContext(ctx, "systemctl", "restart", "kubelet").CombinedOutput()
		if err != nil {
			return fmt.Errorf("systemctl restart kubelet: %w: %s", err, strings.TrimSpace(string(out)))
		}
		return nil
	}
	return terminate(pid)
}

func terminate(pid int) error {
	if pid == 0 {
		return nil
	}
	process, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	if err := process.Signal(syscall.SIGTERM); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}
