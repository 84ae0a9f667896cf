package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Block is a group of lines at the bottom of a terminal that is redrawn in place. The text above it is
// not changed, and the cursor is always below it.
type Block struct {
	w     io.Writer
	lines []string // currently on the terminal
}

// NewBlock returns a block below the current text of a terminal.
func NewBlock(w io.Writer) *Block { return &Block{w: w} }

// Draw replaces the lines, and adds permanent text above them. It writes everything in one call, and
// clears only empty space, because clearing first would flicker.
func (b *Block) Draw(text string, lines []string) error {
	width := output.Width(b.w, output.Columns)
	lines = lastLines(lines, width, output.Height(b.w, screen)-1) // one row is for the cursor

	var out bytes.Buffer
	if n := rows(b.lines, width); n > 0 {
		fmt.Fprintf(&out, "\x1b[%dA\r", n)
	}
	for line := range strings.Lines(text) {
		drawLine(&out, strings.TrimSuffix(line, "\n"), width)
	}
	for _, line := range lines {
		drawLine(&out, line, width)
	}
	out.WriteString(clearBelow)

	b.lines = lines
	_, err := out.WriteTo(b.w)
	return err
}

// screen is the assumed height of a terminal that does not report it.
const screen = 24

const (
	clearLine  = "\x1b[K" // from the cursor to the end of the line
	clearBelow = "\x1b[J"
)

// drawLine writes a line and clears the rest of its row. It does not clear after a full row, because
// the cursor is then still on the last character.
func drawLine(out *bytes.Buffer, line string, width int) {
	out.WriteString(line)
	if n := utf8.RuneCountInString(line); n == 0 || n%width != 0 {
		out.WriteString(clearLine)
	}
	out.WriteByte('\n')
}

// rows returns the number of terminal rows for the lines.
func rows(lines []string, width int) (n int) {
	for _, line := range lines {
		n += max(1, (utf8.RuneCountInString(line)+width-1)/width)
	}
	return n
}

// lastLines removes lines at the top until the others fit the screen. Lines that have scrolled away
// cannot be redrawn, and the most important line is the last one.
func lastLines(lines []string, width, height int) []string {
	for len(lines) > 1 && rows(lines, width) > height {
		lines = lines[1:]
	}
	return lines
}
