package output

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// WithHint adds a hint to an error: the next step for the user. It is printed on its own line. Errors of
// the packages in pkg/ have the same method Hint.
func WithHint(err error, format string, args ...any) error { return hint.New(err, format, args...) }

// HintOf returns the outermost hint of err. That is the most specific one, because the outermost caller
// knows most about the user's goal.
func HintOf(err error) string {
	if h := (interface{ Hint() string })(nil); errors.As(err, &h) {
		return h.Hint()
	}
	if errors.Is(err, syscall.ENOLCK) { // any command that opens a database can get it, also from bbolt
		return "this file system has no locks: use a directory on a local disk; or for NFS, start its lock service: systemctl start rpc-statd"
	}
	return ""
}

// Error prints err and its hint for the user, wrapped at the width of the terminal.
func Error(w io.Writer, err error) {
	width := Width(w, math.MaxInt)
	fmt.Fprintln(w, fold("error: "+cleanLines(err.Error()), width))
	if next := HintOf(err); next != "" {
		fmt.Fprintln(w, fold("hint: "+cleanLines(next), width))
	}
}

// fold wraps all lines that are longer than width.
func fold(text string, width int) string {
	var folded []string
	for line := range strings.SplitSeq(text, "\n") {
		if utf8.RuneCountInString(line) > width {
			indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
			line = indent + strings.Join(wrap(line, width-len(indent), width-2), "\n  ")
		}
		folded = append(folded, line)
	}
	return strings.Join(folded, "\n")
}

// exitError is the last line on stderr of a command with JSON output.
type exitError struct {
	MessageType string `json:"message_type"`
	Code        int    `json:"code"`
	Message     string `json:"message"`
	Hint        string `json:"hint,omitempty"`

	Reason reason.Code   `json:"reason"`
	Causes []reason.Code `json:"causes,omitempty"` // the other reasons of the error
}

// ErrorJSON prints err as one JSON object on one line.
func ErrorJSON(w io.Writer, err error, code int) {
	if errors.Is(err, fs.ErrNotExist) { // any package can return it from the operating system
		err = reason.Default(err, reason.NoSuchFile)
	}
	reasons := reason.All(err)
	_ = WriteJSON(w, exitError{ // no other stream could report a failure
		MessageType: "exit_error", Code: code, Message: err.Error(), Hint: HintOf(err), Reason: reasons[0], Causes: reasons[1:],
	})
}

func cleanLines(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		lines[i] = Clean(line)
	}
	return strings.Join(lines, "\n")
}
