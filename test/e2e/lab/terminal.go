package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/terminal"
)

// Terminal is a command that runs in a pseudo-terminal. All its output is in Stdout.
type Terminal struct {
	*Process
	keyboard *os.File // a FIFO
}

// StartOnTerminal starts a command line in a pseudo-terminal.
func (w *Workstation) StartOnTerminal(t etcdtest.T, line string) *Terminal {
	t.Helper()
	fifo := filepath.Join(t.TempDir(), "keyboard")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatalf("create %s: %v", fifo, err)
	}
	keyboard, err := os.OpenFile(fifo, os.O_RDWR, 0) // does not wait for a reader
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _ = keyboard.Close() })
	sized := fmt.Sprintf("stty cols %d rows %d; %s", terminal.Width, terminal.Height, line)
	p := w.Start(t, "bash", "-c", `TERM=xterm script -qefc "$1" /dev/null <"$2"`, "bash", sized, fifo)
	return &Terminal{Process: p, keyboard: keyboard}
}

// Enter types a line.
func (term *Terminal) Enter(t etcdtest.T, line string) {
	t.Helper()
	if _, err := fmt.Fprintln(term.keyboard, line); err != nil {
		t.Fatalf("%v", err)
	}
}
