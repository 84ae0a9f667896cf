package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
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
	Sudo       bool   // the user is not root, but may use sudo
	Program    transport.Program
	Group      *Group // nil for a host that shares nothing, and asks no questions
}

// Node is a host with this program on it.
type Node struct {
	cfg     Config
	close   func() error // closes the link once
	link    *link
	reached atomic.Bool // a login has succeeded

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
	l, err := cmp.Or(cfg.Group, &Group{}).link(destination{host: cfg.Host, configFile: cfg.ConfigFile})
	if err != nil {
		return nil, err
	}
	return &Node{cfg: cfg, link: l, close: sync.OnceValue(l.close)}, nil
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
		return hint.New(fmt.Errorf("%w: %q", ErrHost, host), "give [USER@]HOST, or a name from the ssh configuration")
	}
	return nil
}

// Name implements transport.Node.
func (n *Node) Name() string { return NameOf(n.cfg.Host) }

// Address returns the HostName of the ssh configuration, or "" before the first login.
func (n *Node) Address() string { return n.link.settings()["hostname"] }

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

// Run implements transport.Node.
func (n *Node) Run(ctx context.Context, c transport.Command) error {
	program, err := n.agent(ctx)
	if err != nil {
		return err
	}
	in := transport.NewInput(c)
	defer in.Close()
	if n.cfg.Sudo {
		return n.runEncrypted(ctx, n.agentCall(program+" "+EncryptedVerb, in, c))
	}
	return n.run(ctx, n.agentCall(program+" "+transport.AgentVerb, in, c))
}

// agentCall returns the call that starts an agent with a command line, and sends it the input for a command.
func (n *Node) agentCall(agent string, in io.Reader, c transport.Command) call {
	log := &tail{}
	out := transport.NewOutcome(n.Name(), io.MultiWriter(log, orDiscard(c.Stderr)))
	return call{
		remote: agent, in: in, stdout: c.Stdout, stderr: out, log: log,
		failed: func(code int) error {
			if code == cannotExec || code == notFound {
				return n.cannotRun(code, agent, log.String())
			}
			return out.Err(code)
		},
	}
}

// Leave implements transport.Node.
func (n *Node) Leave(ctx context.Context, j transport.Job) error {
	return transport.Detach(ctx, n, j)
}

// Close implements transport.Node. It ends the login, and with it all commands that still run
// on the host, except for jobs.
func (n *Node) Close() error { return n.close() }

// maxCat is more than a hundred plans need. Larger files are refused.
const maxCat = 4 << 20 // bytes

// Cat returns the contents of the files on a host that match a shell pattern, one after
// the other. It does not copy the program to the host, and leaves no files there. The pattern
// is not quoted, so it must not come from user input. Cat does not wait for the end of an outage.
func Cat(ctx context.Context, cfg Config, pattern string) (text []byte, err error) {
	n, err := connect(cfg)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, n.Close()) }()

	var out bytes.Buffer
	log := &tail{}
	err = n.run(transport.WithOutageLimit(ctx, 0), call{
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
