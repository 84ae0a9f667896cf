package output

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"
)

// Streams are the three standard streams. Out is for results, and ErrOut for messages to the user:
// progress, warnings and errors.
type Streams struct {
	In     io.Reader
	Out    io.Writer
	ErrOut io.Writer
}

// descriptor is implemented by streams that are open files.
type descriptor interface{ Fd() uintptr }

// IsTerminal reports whether stream, a reader or a writer, is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(descriptor)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Redraws reports whether stream is a terminal that can redraw lines. A terminal with TERM=dumb, such as a
// shell in an editor, cannot.
func Redraws(stream any) bool { return IsTerminal(stream) && os.Getenv("TERM") != "dumb" }

// DropEcho removes the ^C that a terminal prints for Ctrl-C, so that the next message starts on an empty
// line.
func DropEcho(w io.Writer) {
	if Redraws(w) {
		fmt.Fprint(w, "\r\x1b[K")
	}
}

// Width returns the number of columns of a terminal, or otherwise if stream is not a terminal.
func Width(stream any, otherwise int) int {
	width, _ := size(stream)
	return cmp.Or(width, otherwise)
}

// Height returns the number of lines of a terminal, or otherwise if stream is not a terminal.
func Height(stream any, otherwise int) int {
	_, height := size(stream)
	return cmp.Or(height, otherwise)
}

func size(stream any) (width, height int) {
	f, ok := stream.(descriptor)
	if !ok {
		return 0, 0
	}
	width, height, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0, 0
	}
	return max(width, 0), max(height, 0)
}
