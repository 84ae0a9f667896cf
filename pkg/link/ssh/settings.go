package ssh

import (
	"cmp"
	"net"
	"strconv"
	"strings"
	"time"
)

// Defaults for time limits that the user has not configured.
const (
	connectTimeout = 10 * time.Second
	aliveInterval  = 5 * time.Second
)

// loginTimeout limits a login after its connection, because ssh waits forever for a server that stops answering half-way.
const loginTimeout = 35 * time.Second

// approvalTimeout is the least time for a login that has shown a message at the terminal, such as an address to open. It is
// the default of sshd's LoginGraceTime.
const approvalTimeout = 2 * time.Minute

// maxJumps is the longest chain of jump hosts with shared logins. It ends a loop in the configuration.
const maxJumps = 4

// destination is a node or a jump host.
type destination struct {
	host       string
	configFile string

	// Only for jump hosts:
	depth   int           // 1 for the jump host next to the node
	port    string        // "" is the configured one
	before  string        // the earlier hosts in the same ProxyJump
	timeout time.Duration // ConnectTimeout of the host behind it
}

// args returns the arguments of ssh for a destination. For an option that is given twice, ssh uses the first value.
func (d destination) args(options ...string) []string {
	args := append([]string{}, options...)
	if d.configFile != "" {
		args = append(args, "-F", d.configFile)
	}
	if d.port != "" {
		args = append(args, "-p", d.port)
	}
	if d.before != "" {
		args = append(args, "-o", "ProxyJump="+d.before)
	}
	return append(args, "--", d.host)
}

// settings is the user's configuration for a destination, as ssh -G prints it.
type settings map[string]string

func parseSettings(text string) settings {
	s := settings{}
	for line := range strings.Lines(text) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), " "); value != "none" {
			s[name] = value
		}
	}
	return s
}

// number returns 0 for a setting that is not set.
func (s settings) number(name string) int {
	n, _ := strconv.Atoi(s[name])
	return n
}

// connectTimeout returns the time limit for one attempt to connect.
func (s settings) connectTimeout(to destination) time.Duration {
	return cmp.Or(time.Duration(s.number("connecttimeout"))*time.Second, to.timeout, connectTimeout)
}

// options returns the options of every ssh process. They override settings that would do more or less than run a command.
func (s settings) options() []string {
	args := []string{
		"-T", "-a", "-x", "-o", "LogLevel=INFO",
		"-o", "ClearAllForwardings=yes", "-o", "PermitLocalCommand=no", "-o", "RemoteCommand=none", "-o", "EscapeChar=none",
	}
	for _, name := range []string{"stdinnull", "forkafterauthentication"} { // older versions refuse these names
		if s[name] == "yes" {
			args = append(args, "-o", name+"=no")
		}
	}
	return args
}

// keepalive returns the options for an ssh that logs in, unless the user has configured a keepalive. ssh also applies it to
// each step of the login, so it lasts longer than the login's limit.
func (s settings) keepalive(limit time.Duration) []string {
	if s.number("serveraliveinterval") != 0 {
		return nil
	}
	count := max(int(limit/aliveInterval)+1, s.number("serveralivecountmax"))
	return []string{"-o", "ServerAliveInterval=" + seconds(aliveInterval), "-o", "ServerAliveCountMax=" + strconv.Itoa(count)}
}

func seconds(d time.Duration) string { return strconv.Itoa(int(d.Seconds())) }

// proxied reports whether ssh starts another program for the connection.
func (s settings) proxied() bool { return s["proxyjump"] != "" || s["proxycommand"] != "" }

// labelsQuestions reports whether ssh puts the host before the questions of a server, so that a server cannot imitate the
// question for a passphrase. That came with OpenSSH 8.5, as did the name of this setting.
func (s settings) labelsQuestions() bool { return s["pubkeyacceptedalgorithms"] != "" }

// jumpHost returns the last jump host on the way to a destination. It returns false if there is none, or if only ssh can
// determine it.
func (s settings) jumpHost(to destination) (destination, bool) {
	chain := s["proxyjump"]
	comma := strings.LastIndex(chain, ",")
	last := chain[comma+1:]
	at := strings.LastIndex(last, "@")
	host, port, err := net.SplitHostPort(last[at+1:])
	if err != nil {
		host = strings.Trim(last[at+1:], "[]")
	}
	jump := destination{
		host: last[:at+1] + host, configFile: to.configFile,
		depth: to.depth + 1, port: port, before: chain[:max(0, comma)], timeout: s.connectTimeout(to),
	}
	return jump, CheckHost(jump.host) == nil && !strings.Contains(chain, "%") && jump.depth <= maxJumps
}
