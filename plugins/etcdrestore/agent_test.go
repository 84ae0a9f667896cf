package etcdrestore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// TestMain also runs the program itself, for tests that start it through a transport or as a job.
func TestMain(m *testing.M) {
	if isAgent(os.Args[1:]) || isLeft(os.Args[1:]) || slices.Equal(os.Args[1:], []string{"version"}) {
		ctx := task.SignalContext()
		os.Exit(Run(ctx, cli.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, os.Args[1:]))
	}
	if err := os.Setenv("ETCD_RESTORE_HOSTS_FILE", os.DevNull); err != nil { // not the hosts file of the user who runs the tests
		panic(err)
	}
	os.Exit(m.Run())
}

func thisNode(t *testing.T) transport.Node {
	t.Helper()
	need.Linux(t)
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return transport.NewLocal("cp1", program)
}

// TestAgent checks that a command behaves the same on another machine, including its exit code and
// hint.
func TestAgent(t *testing.T) {
	t.Parallel()
	n := thisNode(t)
	var out bytes.Buffer
	if err := n.Run(t.Context(), transport.Command{Args: []string{"version", "-o", "json"}, Stdout: &out}); err != nil {
		t.Fatal(err)
	}
	if !json.Valid(out.Bytes()) {
		t.Errorf("no JSON: %s", out.String())
	}
	empty := filepath.Join(t.TempDir(), "none here; touch x")
	kit.Must(t, os.Mkdir(empty, 0o700))
	err := n.Run(t.Context(), transport.Command{Args: []string{"node", "status", "--rootfs", empty}})
	var exit *transport.ExitError
	if !errors.As(err, &exit) || exit.Code != 1 || !strings.Contains(exit.Message, empty) || exit.Hint() == "" {
		t.Errorf("error %v", err)
	}
}

// TestAgentAlone checks that the agent reports a usage error if a user starts it.
func TestAgentAlone(t *testing.T) {
	t.Parallel()
	var errOut bytes.Buffer
	code := Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &bytes.Buffer{}, ErrOut: &errOut}, []string{"agent"})
	if code != 2 || !strings.Contains(errOut.String(), "exit_error") {
		t.Errorf("exit code %d: %s", code, errOut.String())
	}
}

// TestAgentOfOtherProtocol checks that the agent does not run a request with a missing or different protocol number,
// and that the workstation then names the fix.
func TestAgentOfOtherProtocol(t *testing.T) {
	t.Parallel()
	for name, line := range map[string]string{
		"missing":      `{"args":["version"]}{"Once":{"ID":"a"}}`,
		"different":    fmt.Sprintf(`{"args":["version"],"protocol":%d}`, transport.Protocol+1),
		"other fields": fmt.Sprintf(`{"args":"version","new":true,"protocol":%d}`, transport.Protocol+1),
	} {
		var out bytes.Buffer
		outcome := transport.NewOutcome("cp1", nil)
		code := Run(t.Context(), cli.Streams{In: strings.NewReader(line + "\n0\r\n"), Out: &out, ErrOut: outcome}, []string{transport.AgentVerb})
		err := outcome.Err(code)
		if !errors.Is(err, transport.ErrProtocol) || !strings.Contains(hint.Of(err), "--node-program") || out.Len() > 0 {
			t.Errorf("%s: error %v, hint %q, output %q", name, err, hint.Of(err), &out)
		}
	}
}

// waiting returns the arguments of a command that runs until the test ends it.
func waiting(t *testing.T, dir string) (args []string, letGo func()) {
	t.Helper()
	kit.Must(t, os.MkdirAll(filepath.Join(dir, "uploads"), 0o700))
	part, err := os.Create(filepath.Join(dir, "uploads", f0+".db.part"))
	kit.Must(t, err)
	kit.Must(t, unix.Flock(int(part.Fd()), unix.LOCK_EX))
	t.Cleanup(func() { part.Close() })
	return []string{"node", "--state-dir", dir, "receive", "--size", "5", "--sha256", f0}, func() { part.Close() }
}

// leave runs node leave and returns its output.
func (u *uploads) leave(t *testing.T, name string, args []string) (left agent.Detached) {
	t.Helper()
	var out bytes.Buffer
	kit.Must(t, u.Run(t.Context(), transport.Command{Args: append([]string{"node", "leave", "--name", name, "--"}, args...), Stdout: &out}))
	kit.Must(t, json.Unmarshal(out.Bytes(), &left))
	return left
}

// waitForEnd waits until the job has released its lock.
func (u *uploads) waitForEnd(t *testing.T, name string) {
	t.Helper()
	lock, err := os.Open(filepath.Join(u.dir, "log", name+".lock"))
	kit.Must(t, err)
	defer lock.Close()
	kit.Must(t, unix.Flock(int(lock.Fd()), unix.LOCK_EX))
}

// TestLeave checks that a job outlives the process that started it and a hangup, and runs only once.
func TestLeave(t *testing.T) {
	t.Parallel()
	n := newUploads(t)
	args, letGo := waiting(t, n.dir)
	left := n.leave(t, "run-1", args)
	if !left.Started || left.Log != filepath.Join(n.dir, "log", "run-1.log") {
		t.Errorf("%+v", left)
	}
	if sid, err := unix.Getsid(left.PID); err != nil || sid != left.PID {
		t.Errorf("process %d is in the session %d, %v", left.PID, sid, err)
	}
	if cwd, err := os.Readlink("/proc/" + strconv.Itoa(left.PID) + "/cwd"); err != nil || cwd != "/" {
		t.Errorf("it runs in %s, %v", cwd, err)
	}
	kit.Must(t, unix.Kill(left.PID, unix.SIGHUP))
	if again := n.leave(t, "run-1", args); again.Started || again.PID != left.PID {
		t.Errorf("another time: %+v", again)
	}
	if other := n.leave(t, "run-2", []string{"version"}); !other.Started {
		t.Errorf("another name: %+v", other)
	}
	letGo()
	n.waitForEnd(t, "run-1")
	log, err := os.ReadFile(left.Log)
	kit.Must(t, err)
	for _, want := range []string{"begins: ", `"broken":"unexpected EOF"`, "has ended: done (exit code 0)"} {
		if !strings.Contains(string(log), want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
	if info, err := os.Stat(left.Log); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("log %v, %v", info.Mode(), err)
	}
	if after := n.leave(t, "run-1", []string{"no-such-verb"}); !after.Started {
		t.Errorf("when it has ended: %+v", after)
	}
	n.waitForEnd(t, "run-1")
	if log, err := os.ReadFile(left.Log); err != nil || !strings.Contains(string(log), `unknown command "no-such-verb"`) {
		t.Errorf("the log is %s, %v", log, err)
	}
}

// TestLeaveAtOnce checks that one of several processes starts the job, and that none of them fails.
func TestLeaveAtOnce(t *testing.T) {
	t.Parallel()
	n := newUploads(t)
	args, letGo := waiting(t, n.dir)
	var mu sync.Mutex
	started := 0
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			left := (&uploads{Node: n.Node, dir: n.dir}).leave(t, "run", args)
			mu.Lock()
			defer mu.Unlock()
			if left.Started {
				started++
			}
		})
	}
	all.Wait()
	letGo()
	n.waitForEnd(t, "run")
	if started != 1 {
		t.Errorf("%d were started", started)
	}
}

func TestLeaveRefuses(t *testing.T) {
	t.Parallel()
	n := newUploads(t)
	for name, args := range map[string][]string{
		"no name":      {"node", "leave", "--", "version"},
		"a path":       {"node", "leave", "--name", "../x", "--", "version"},
		"a flag":       {"node", "leave", "--name", "-x", "--", "version"},
		"a long name":  {"node", "leave", "--name", strings.Repeat("x", 41), "--", "version"},
		"nothing":      {"node", "leave", "--name", "x"},
		"nothing more": {"node", "leave", "--name", "x", "--"},
	} {
		var exit *transport.ExitError
		if err := n.Run(t.Context(), transport.Command{Args: args}); !errors.As(err, &exit) || exit.Code != 2 {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestAgentGone checks that a command is stopped when its caller ends.
func TestAgentGone(t *testing.T) {
	t.Parallel()
	n := newUploads(t)
	args, _ := waiting(t, n.dir)
	ctx, cancel := context.WithCancel(t.Context())
	args[len(args)-1] = strings.Repeat("1", 64)
	went := make(chan error)
	go func() {
		r := &firstByte{read: cancel}
		went <- n.Node.Run(ctx, transport.Command{Args: args, Stdout: r, Stdin: never{ctx}})
	}()
	if err := <-went; !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	part, err := os.Open(filepath.Join(n.dir, "uploads", strings.Repeat("1", 64)+".db.part"))
	kit.Must(t, err)
	defer part.Close()
	if err := unix.Flock(int(part.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		t.Errorf("somebody still has the file: %v", err)
	}
}

// firstByte reports the first write.
type firstByte struct{ read func() }

func (f *firstByte) Write(p []byte) (int, error) {
	f.read()
	return len(p), nil
}

// never is an input without data.
type never struct{ ctx context.Context }

func (n never) Read([]byte) (int, error) {
	<-n.ctx.Done()
	return 0, n.ctx.Err()
}

// sweep sends the request "sweep", and returns its answer.
func (u *uploads) sweep(t *testing.T) (report agent.Swept, err error) {
	t.Helper()
	var out bytes.Buffer
	if err := u.Run(t.Context(), transport.Command{Args: []string{"node", "request", "sweep"}, Stdout: &out}); err != nil {
		return report, err
	}
	kit.Must(t, json.Unmarshal(out.Bytes(), &report))
	return report, nil
}

// fill creates a file of each kind.
func (u *uploads) fill(t *testing.T) {
	t.Helper()
	for _, path := range []string{
		"bin/" + f0 + "/kubectl-etcd_restore", "bin/" + f0 + "/kubectl-etcd_restore.123", "log/run.log", "log/run.lock",
		"uploads/" + f0 + ".db", "uploads/" + f0 + ".db.part",
	} {
		path = filepath.Join(u.dir, path)
		kit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		kit.Must(t, os.WriteFile(path, []byte("12345"), 0o600))
	}
}

// TestSweep checks that everything is removed except the runs.
func TestSweep(t *testing.T) {
	t.Parallel()
	n := newUploads(t)
	n.fill(t)
	elsewhere := t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(elsewhere, "precious"), nil, 0o600))
	kit.Must(t, os.Symlink(elsewhere, filepath.Join(n.dir, "uploads", "link")))
	report, err := n.sweep(t)
	kit.Must(t, err)
	if report.Bytes != 30 || len(report.Removed) != 12 {
		t.Errorf("%+v", report)
	}
	if _, err := os.Stat(n.dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is still there: %v", n.dir, err)
	}
	if _, err := os.Stat(filepath.Join(elsewhere, "precious")); err != nil {
		t.Error(err)
	}
	if report, err := n.sweep(t); err != nil || len(report.Removed) != 0 {
		t.Errorf("another time: %+v, %v", report, err)
	}
}

// TestSweepRefuses checks that files are not removed while they may be needed.
func TestSweepRefuses(t *testing.T) {
	t.Parallel()
	for name, occupy := range map[string]func(t *testing.T, n *uploads) (free func()){
		"a process at work": func(t *testing.T, n *uploads) func() {
			folder, err := journal.Open(n.dir, journal.Options{})
			kit.Must(t, err)
			return folder.Close
		},
		"an unfinished run": func(t *testing.T, n *uploads) func() {
			folder, err := journal.Open(n.dir, journal.Options{})
			kit.Must(t, err)
			run, err := folder.Create([]byte("{}"))
			kit.Must(t, err)
			run.Close()
			folder.Close()
			return func() { kit.Must(t, os.RemoveAll(filepath.Join(n.dir, run.Name))) }
		},
		"an upload": func(t *testing.T, n *uploads) func() {
			_, letGo := waiting(t, n.dir)
			return letGo
		},
		"a job": func(t *testing.T, n *uploads) func() {
			other := newUploads(t) // its lock does not block the sweep
			args, letGo := waiting(t, other.dir)
			n.leave(t, "job", args)
			return func() { letGo(); n.waitForEnd(t, "job") }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newUploads(t)
			n.fill(t)
			free := occupy(t, n)
			_, err := n.sweep(t)
			var exit *transport.ExitError
			if !errors.As(err, &exit) || exit.Code != 6 {
				t.Errorf("error %v", err)
			}
			if _, err := os.Stat(filepath.Join(n.dir, "uploads", f0+".db")); err != nil {
				t.Error(err)
			}
			free()
			_, err = n.sweep(t)
			kit.Must(t, err)
		})
	}
}
