// Package ssh runs this program on a host through the ssh client of this machine, with
// the user's configuration, agent, jump hosts and known host keys. It weakens none of
// these, and never prompts: where ssh would ask a question, there is an error.
//
// All commands on a host share one login: see master.
package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/pkg/transport/internal/procattr"
)

var (
	// ErrHost is returned if a host name is invalid.
	ErrHost = errors.New("not a host for ssh")
	// ErrNoSSH is returned if there is no ssh client on this machine.
	ErrNoSSH = errors.New("there is no ssh on this machine")
)

// Config contains the settings for the connection to a host.
type Config struct {
	Host       string // as for ssh: a name from its configuration, USER@HOST, or ssh://USER@HOST:PORT
	ConfigFile string // for ssh -F; "" is ssh's default
	Sudo       bool   // the user is not root, but may use sudo without a password
	Program    transport.Program
}

// Node is a host with this program on it.
type Node struct {
	cfg    Config
	ssh    string
	dir    string // for the master's socket; private
	mu     sync.Mutex
	master *master       // the shared login, nil if there is none
	plain  bool          // sharing a login does not work: each command logs in
	login  time.Duration // time limit for a login

	program installed
}

// Dial connects to a host, and copies the program there if it is missing. Close the
// node.
func Dial(ctx context.Context, cfg Config) (*Node, error) {
	n, err := connect(cfg)
	if err != nil {
		return nil, err
	}
	if err := n.install(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// connect prepares the connection. It does not contact the host yet.
func connect(cfg Config) (*Node, error) {
	if err := CheckHost(cfg.Host); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, login: loginTimeout, plain: runtime.GOOS == "windows"} // ssh for Windows cannot share a login
	var err error
	if n.ssh, err = exec.LookPath("ssh"); err != nil {
		return nil, hint.New(fmt.Errorf("%w: %w", ErrNoSSH, err), "install it: apt-get install openssh-client, or dnf install openssh-clients")
	}
	if n.dir, err = os.MkdirTemp("", "etcd-restore-"); err != nil { // 0700
		return nil, err
	}
	return n, nil
}

// CheckHost returns an error for host names that ssh, or a shell that ssh starts, could misread.
func CheckHost(host string) error {
	_, name, found := strings.Cut(host, "@")
	if !found {
		name = host
	}
	likeFlag := strings.HasPrefix(host, "-") || strings.HasPrefix(name, "-")
	special := strings.ContainsAny(host, "\"'`$\\;&<>|(){}*?~") || strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r >= 0x7f })
	if name == "" || likeFlag || special {
		return hint.New(fmt.Errorf("%w: %q", ErrHost, host), "give [USER@]HOST, or a name from the configuration of ssh")
	}
	return nil
}

// Name implements transport.Node.
func (n *Node) Name() string { return NameOf(n.cfg.Host) }

// NameOf returns the name of the node for a host: the host without the user. It includes
// the port of an ssh:// URL, unless that is 22, because several nodes may share an address
// that forwards ports.
func NameOf(host string) string {
	host, isURL := strings.CutPrefix(host, "ssh://")
	if i := strings.LastIndex(host, "@"); i >= 0 {
		host = host[i+1:]
	}
	if !isURL {
		return host
	}
	return strings.TrimSuffix(host, ":22")
}

// options returns the options of every ssh process. They override settings of the user that
// would do more than run a command, or would wait for input from the user.
func (n *Node) options() []string {
	args := []string{
		"-T", "-a", "-x",
		"-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3",
		"-o", "ClearAllForwardings=yes", "-o", "PermitLocalCommand=no", "-o", "RemoteCommand=none", "-o", "EscapeChar=none",
		"-o", "LogLevel=INFO",
	}
	if n.cfg.ConfigFile != "" {
		args = append(args, "-F", n.cfg.ConfigFile)
	}
	return args
}

// command returns ssh with a command for the host. It runs in its own session, so that only
// this process receives Ctrl-C, and so that ssh finds no terminal on which a jump host could
// ask for a password.
func (n *Node) command(ctx context.Context, remote string, more ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, n.ssh, append(append(n.options(), more...), "--", n.cfg.Host, remote)...)
	cmd.Env = append(cmd.Environ(), "SSH_ASKPASS_REQUIRE=never")
	cmd.SysProcAttr = procattr.Process()
	cmd.WaitDelay = transport.StopTime
	return cmd
}

// Run implements transport.Node.
func (n *Node) Run(ctx context.Context, c transport.Command) error {
	agent, err := n.agent(ctx)
	if err != nil {
		return err
	}
	in := transport.NewInput(c)
	defer in.Close()
	log := &tail{}
	out := transport.NewOutcome(n.Name(), io.MultiWriter(log, orDiscard(c.Stderr)))
	return n.run(ctx, call{
		remote: agent, in: in, stdout: c.Stdout, stderr: out, log: log,
		failed: func(code int) error {
			if code == cannotExec || code == notFound {
				return n.cannotRun(log.String())
			}
			return out.Err(code)
		},
	})
}

// call is a command for the host.
type call struct {
	remote string // for any shell
	in     io.Reader
	stdout io.Writer // receives the output of the command, without the output of the login shell before it
	stderr io.Writer
	log    *tail                // gets the end of stderr
	failed func(code int) error // explains an exit code of the command
}

// run runs a command on the host as root, and waits for it. When ctx ends, the input of the command
// is closed, so that the command stops.
func (n *Node) run(ctx context.Context, c call) error {
	shared, err := n.share(ctx)
	if err != nil {
		return err
	}
	if n.cfg.Sudo {
		c.remote = "sudo -n -- " + c.remote
	}
	cmd := n.command(ctx, "echo "+mark+"; exec "+c.remote, shared...)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return fmt.Errorf("%s: %w: %w", n.Name(), transport.ErrConnection, err)
	}
	out := &marked{to: orDiscard(c.stdout)}
	cmd.Stdout, cmd.Stderr = out, c.stderr
	cmd.Cancel = stdin.Close
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%s: %w: %w", n.Name(), transport.ErrConnection, err)
	}
	go transport.Feed(stdin, c.in)
	err = cmd.Wait()
	begun, noise := out.state()
	if err == nil && !begun {
		return n.notBegun(0, noise)
	}
	return n.explain(ctx, err, c.log, func(code int) error {
		if !begun {
			return n.notBegun(code, cmp.Or(lastLine(noise), c.log.String()))
		}
		return c.failed(code)
	})
}

// mark is the first line that a command prints. A login shell may print something before it, such as
// the greeting in a ~/.bashrc.
const mark = "etcd-restore-begins-here"

// marked is a writer for standard output. It passes on only the output after the mark.
type marked struct {
	to io.Writer

	mu    sync.Mutex // a command that is killed may still be writing
	begun bool
	noise []byte // the end of the output before the mark
}

func (m *marked) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.begun {
		return m.to.Write(p)
	}
	noise, ours, found := bytes.Cut(append(m.noise, p...), []byte(mark+"\n"))
	m.begun, m.noise = found, noise[max(0, len(noise)-maxTail):]
	if len(ours) > 0 {
		if _, err := m.to.Write(ours); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// state reports whether the command has begun, and returns the output before that.
func (m *marked) state() (begun bool, noise string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.begun, string(m.noise)
}

func orDiscard(w io.Writer) io.Writer {
	if w == nil {
		return io.Discard
	}
	return w
}

// Leave implements transport.Node.
func (n *Node) Leave(ctx context.Context, j transport.Job) error {
	return transport.Detach(ctx, n, j)
}

// Close implements transport.Node. It ends the login, and with it all commands that still run
// on the host, except for jobs.
func (n *Node) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.master != nil {
		n.master.end()
		n.master = nil
	}
	n.plain = true
	return os.RemoveAll(n.dir)
}

// tail is a writer that stores the last maxTail bytes.
type tail struct {
	mu   sync.Mutex
	kept bytes.Buffer
}

const maxTail = 16 << 10 // bytes

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := len(p)
	if n > maxTail {
		p = p[n-maxTail:]
	}
	if more := t.kept.Len() + len(p) - maxTail; more > 0 {
		t.kept.Next(more)
	}
	t.kept.Write(p)
	return n, nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.kept.String()
}

func lastLine(s string) string {
	s = strings.TrimSpace(s)
	return strings.TrimSpace(s[strings.LastIndex(s, "\n")+1:])
}

// maxCat is more than a hundred plans need.
const maxCat = 4 << 20 // bytes

// Cat returns the contents of the files on a host that match a shell pattern, one after
// the other. It does not copy the program to the host, and leaves no files there. The pattern
// is not quoted, so it must not come from user input.
func Cat(ctx context.Context, cfg Config, pattern string) (text []byte, err error) {
	n, err := connect(cfg)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	var out bytes.Buffer
	log := &tail{}
	err = n.run(ctx, call{
		remote: "sh -c 'cat " + pattern + " 2>/dev/null || true'", in: strings.NewReader(""), stdout: &limited{&out, maxCat}, stderr: log, log: log,
		failed: func(code int) error {
			return fmt.Errorf("%s: %w: cat ended with %d", n.Name(), transport.ErrConnection, code)
		},
	})
	return out.Bytes(), err
}

// limited is a writer that returns an error after a number of bytes.
type limited struct {
	to   io.Writer
	left int
}

func (l *limited) Write(p []byte) (int, error) {
	if len(p) > l.left {
		return 0, io.ErrShortWrite
	}
	l.left -= len(p)
	return l.to.Write(p)
}
