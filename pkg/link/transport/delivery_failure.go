package transport

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// DeliveryCause is the reason that a script gives for its failure.
type DeliveryCause string

// Causes for which the transports have a hint.
const (
	NotRoot   DeliveryCause = "root"
	NoTool    DeliveryCause = "tool"     // with its name
	NotOwned  DeliveryCause = "folder"   // with its path
	NoExec    DeliveryCause = "noexec"   // no directory allows programs
	NoStart   DeliveryCause = "exec"     // on a host, with the path of the program
	NoWrite   DeliveryCause = "write"    // with the directory
	NoSpace   DeliveryCause = "full"     // on a host, with the directory
	ReadOnly  DeliveryCause = "readonly" // on a host, with the directory
	noInstall DeliveryCause = "install"
)

// ErrNotRoot is returned if the script does not run as root on a host.
var ErrNotRoot = errors.New("the user there is not root")

// DeliveryFailure describes why a script has failed.
type DeliveryFailure struct {
	Cause   DeliveryCause // "" if the script has given none
	Subject string        // of the cause
	Last    string        // the last line of the shell or of another program
}

// DeliveryFailureOf reads the exit code and the error output of a script.
func DeliveryFailureOf(code int, stderr string) DeliveryFailure {
	f := DeliveryFailure{Last: fmt.Sprintf("exit code %d", code)}
	for line := range strings.Lines(stderr) {
		if text, ours := strings.CutPrefix(strings.TrimSpace(line), linePrefix); ours {
			cause, subject, _ := strings.Cut(text, " ")
			f.Cause = DeliveryCause(cause)
			f.Subject = subject
		} else if text != "" {
			f.Last = text
		}
	}
	return f
}

// Err returns the failure as an error. It only has a hint if the program on the node has given one.
func (f DeliveryFailure) Err() error {
	text := f.Last
	var printed struct{ Message, Hint string }
	switch f.Cause {
	case NotRoot:
		return fmt.Errorf("%w: %w", ErrProgram, ErrNotRoot)
	case NoTool:
		text = f.Subject + " is not installed"
	case NotOwned:
		text = f.Subject + " is not a directory owned by root"
	case NoExec:
		text = "programs cannot be run in the directories for it, such as " + Dir + "; they may be mounted noexec"
	case ReadOnly:
		text = "the file system of " + f.Subject + " is read-only"
	case NoStart:
		text = "it does not start: " + f.Last
	case noInstall:
		if json.Unmarshal([]byte(f.Last), &printed) == nil {
			text = "cannot install it: " + printed.Message
		}
	}

	err := fmt.Errorf("%w: %s", ErrProgram, text)
	if printed.Hint != "" {
		return hint.New(err, "%s", printed.Hint)
	}
	return err
}
