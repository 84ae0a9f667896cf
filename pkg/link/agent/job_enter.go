package agent

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// place is the directory and the name of a job's files.
type place struct{ folder, name string }

var isName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)

func open(folder, name string) (place, error) {
	if !isName.MatchString(name) {
		return place{}, fmt.Errorf("%w: %q is not of [a-z0-9-], at most 40", ErrJobName, name)
	}
	if !filepath.IsAbs(folder) {
		return place{}, fmt.Errorf("%w: %q is not an absolute path", ErrJobName, folder)
	}
	return place{folder, name}, transport.MakeFolder(folder)
}

func (p place) log() string  { return filepath.Join(p.folder, p.name+".log") }
func (p place) lock() string { return filepath.Join(p.folder, p.name+".lock") }
func (p place) unit() string { return "etcd-restore-" + p.name + ".service" }

func (p place) openLog() (*os.File, error) {
	return os.OpenFile(p.log(), os.O_WRONLY|os.O_CREATE|os.O_APPEND|durable.NoFollow|durable.NoWait, 0o600)
}

// take locks the name of a job. The lock file contains the ID of the job's process.
func (p place) take() (*os.File, error) {
	lock, err := os.OpenFile(p.lock(), os.O_RDWR|os.O_CREATE|durable.NoFollow|durable.NoWait, 0o600)
	if err != nil {
		return nil, err
	}

	if err := durable.Lock(lock); err != nil {
		if errors.Is(err, durable.ErrLocked) {
			err = fmt.Errorf("%w: %s", ErrJobRuns, p.name)
		}
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// takeSoon is take for the job itself. It retries for a second, because processes that
// only check whether the job is running hold the lock for a moment.
func (p place) takeSoon() (*os.File, error) {
	for deadline := time.Now().Add(time.Second); ; time.Sleep(20 * time.Millisecond) {
		lock, err := p.take()
		if !errors.Is(err, ErrJobRuns) || time.Now().After(deadline) {
			return lock, err
		}
	}
}

// pid returns the ID of the job's process, or 0 if the process has not written it yet.
func (p place) pid() int {
	text, _ := bounded.ReadFile(p.lock(), bounded.File)
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return pid
}

// Job is a running job, seen from its own process.
type Job struct {
	Log  *os.File // for its output
	lock *os.File
}

// EnterJob makes this process the job of that name, until it ends. It redirects all output
// to the log, including that of a crash. If the job is running already, it returns
// ErrJobRuns. notify is the value of NotifySocket, which the caller removes from the
// environment.
func EnterJob(folder, name, notify string) (*Job, error) {
	p, err := open(folder, name)
	if err != nil {
		return nil, err
	}

	s := &Job{}
	if s.lock, err = p.takeSoon(); err != nil {
		return nil, err
	}

	if s.Log, err = p.openLog(); err != nil {
		return nil, err
	}
	for _, fd := range []int{1, 2} {
		if err := replace(fd, s.Log); err != nil {
			return nil, fmt.Errorf("write to %s: %w", p.log(), err)
		}
	}

	if err := s.lock.Truncate(0); err != nil {
		return nil, err
	}
	if _, err := s.lock.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0); err != nil {
		return nil, err
	}

	return s, ready(notify)
}

// NotifySocket is the environment variable with the socket for systemd's Type=notify.
const NotifySocket = "NOTIFY_SOCKET"

// ready reports to systemd that the job has started, like sd_notify(3).
func ready(socket string) error {
	if socket == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Write([]byte("READY=1"))
	return err
}

const (
	noteMark  = "== " // begins the lines that are not written by the command
	noteBegin = "begins: "
)

// Begin notes in the log that the job begins. LastWords looks for this line.
func (s *Job) Begin(args []string) { s.note(noteBegin+"%q", strings.Join(args, " ")) }

// End notes in the log how the job has ended.
func (s *Job) End(format string, a ...any) { s.note("has ended: "+format, a...) }

func (s *Job) note(format string, a ...any) {
	fmt.Fprintf(s.Log, noteMark+"%s %s\n", time.Now().UTC().Format(time.RFC3339), fmt.Sprintf(format, a...))
}

// maxTail limits how much is read from the end of a log.
const maxTail = 64 << 10

// LastWords returns the error with which a job ended, according to its log, or else its
// last line. It is "" if the job wrote nothing, or never began.
func LastWords(folder, name string) (string, error) {
	p, err := open(folder, name)
	if err != nil {
		return "", err
	}

	log, err := os.OpenFile(p.log(), os.O_RDONLY|durable.NoFollow|durable.NoWait, 0)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	defer log.Close()

	info, err := log.Stat()
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.NewSectionReader(log, max(0, info.Size()-maxTail), maxTail))
	return lastWords(string(text)), err
}

func lastWords(log string) string {
	var words []string
	isError := false
	for line := range strings.Lines(log) {
		line = strings.TrimRight(line, "\n")
		text, failed := strings.CutPrefix(line, "error: ")
		switch {
		case strings.HasPrefix(line, noteMark) && strings.Contains(line, " "+noteBegin):
			words = nil
			isError = false
		case strings.HasPrefix(line, noteMark), strings.HasPrefix(line, "hint: "), line == "":
		case failed:
			words = []string{text}
			isError = true
		case isError: // an error can have several lines
			words = append(words, line)
		default:
			words = []string{line}
		}
	}
	return strings.Join(words, "\n")
}

// IsJobRunning reports whether a job of that name is running on this machine. It returns an error if that is unknown.
func IsJobRunning(folder, name string) (bool, error) {
	p, err := open(folder, name)
	if err != nil {
		return false, err
	}

	lock, err := os.OpenFile(p.lock(), os.O_RDWR|durable.NoFollow|durable.NoWait, 0)
	if err == nil {
		err = durable.Lock(lock)
		durable.Release(lock)
	}

	switch {
	case errors.Is(err, durable.ErrLocked):
		return true, nil
	case err == nil, errors.Is(err, os.ErrNotExist):
		return false, nil
	}
	return false, fmt.Errorf("check the lock on %s to find out whether job %s is running: %w", p.lock(), name, err)
}
