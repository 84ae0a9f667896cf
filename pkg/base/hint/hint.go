// Package hint attaches to an error what the user should do next. A command can then print this hint on a
// line of its own. If a hint contains a shell command, the command comes last, after a colon, so that users
// can copy it. A command of kubectl or of our programs is a [Command].
package hint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// New attaches a hint to err without changing its text. Callers find the hint with [Of], or with errors.As
// and interface{ Hint() string }. New returns nil if err is nil.
func New(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return &hinted{err: err, advice: Advise(format, args...)}
}

// Default is like New, but does not replace a hint that err already has.
func Default(err error, format string, args ...any) error {
	if Of(err) != "" {
		return err
	}
	return New(err, format, args...)
}

// Of returns the hint of err, or "" if it has none.
func Of(err error) string { return AdviceOf(err).plain }

// AdviceOf is like Of, but keeps the commands. Use it for a hint that becomes part of another one.
func AdviceOf(err error) Advice {
	var outermost interface{ Hint() string }
	if !errors.As(err, &outermost) {
		return Advice{}
	}
	if h, is := outermost.(*hinted); is {
		return h.advice
	}
	return Advise("%s", outermost.Hint())
}

type hinted struct {
	err    error
	advice Advice
}

func (h *hinted) Error() string { return h.err.Error() }
func (h *hinted) Unwrap() error { return h.err }

// Hint returns the hint: a sentence or a command.
func (h *hinted) Hint() string { return h.advice.plain }

// Unreadable adds a hint to the error of reading the file at path, if that file exists. Without that hint, a
// caller could advise to replace the file, although it may be intact.
func Unreadable(err error, path string) error {
	failed := (*fs.PathError)(nil)
	if !errors.As(err, &failed) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EISDIR) {
		return err
	}
	return New(err, "the file may be intact, so check its permissions and its disk: ls -l %s", Path(path))
}

// InUse adds to err a hint how to find the process that has the file or directory at path open.
func InUse(err error, path string) error {
	return New(err, "wait until no process uses it, or find the process: fuser -v %s", Path(path))
}

// NotSafe adds to err a hint how to make root the only user who can write to a directory on a node.
func NotSafe(err error, path string) error {
	return New(err, "on the node, check its contents, and let only root write to it: chown -R root:root %[1]s; chmod 0700 %[1]s", Path(path))
}

// Aside returns a path next to path that does not exist, for a command that moves path out of the way. The
// path must be free, because mv would move path into an existing directory.
func Aside(path string) string { return FreeName(path+".old", path+".old", "") }

// FreeName returns a path that no file has, for a suggested command: first, or else prefix and suffix with a number
// between them, which begins at 2.
func FreeName(first, prefix, suffix string) string {
	free := first
	for n := 2; ; n++ {
		if _, err := os.Lstat(free); err != nil {
			return free
		}
		free = fmt.Sprintf("%s%d%s", prefix, n, suffix)
	}
}

// Path quotes a path as one argument of a command that the user pastes into a shell.
func Path(path string) string {
	if strings.HasPrefix(path, "-") { // otherwise it would be a flag
		path = "./" + path
	}
	return notation.ShellWord(path)
}
