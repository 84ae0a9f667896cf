package cli

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// vt is a minimal terminal: lines wrap, the cursor can move up, lines can be cleared, and clearing
// after a full row erases its last character.
type vt struct {
	width    int
	rows     [][]rune
	row, col int
}

func (v *vt) Write(p []byte) (int, error) {
	text := string(p)
	for text != "" {
		up := 0
		switch {
		case strings.HasPrefix(text, clearLine):
			v.clear()
			text = text[len(clearLine):]
		case strings.HasPrefix(text, clearBelow):
			v.clear()
			v.rows = v.rows[:v.row+1]
			text = text[len(clearBelow):]
		case strings.HasPrefix(text, "\x1b["):
			if _, err := fmt.Sscanf(text, "\x1b[%dA", &up); err != nil {
				return 0, fmt.Errorf("no terminal obeys %q", text)
			}
			v.row = max(0, v.row-up)
			text = text[strings.Index(text, "A")+1:]
		default:
			r := []rune(text)[0]
			v.put(r)
			text = text[len(string(r)):]
		}
	}
	return len(p), nil
}

func (v *vt) clear() { v.rows[v.row] = v.rows[v.row][:min(v.col, v.width-1, len(v.rows[v.row]))] }

func (v *vt) put(r rune) {
	switch {
	case r == '\r':
		v.col = 0
		return
	case r == '\n', v.col == v.width:
		v.row, v.col = v.row+1, 0
		if v.row == len(v.rows) {
			v.rows = append(v.rows, nil)
		}
	}
	if r == '\n' {
		return
	}
	line := v.rows[v.row]
	for len(line) <= v.col {
		line = append(line, ' ')
	}
	line[v.col] = r
	v.rows[v.row], v.col = line, v.col+1
}

func (v *vt) String() string {
	var lines []string
	for _, row := range v.rows {
		lines = append(lines, string(row))
	}
	return strings.Join(lines, "\n")
}

// TestBlock checks that the block is redrawn in place below earlier text, with short, full and wrapped
// lines.
func TestBlock(t *testing.T) {
	t.Parallel()
	full, wrapped := strings.Repeat("f", output.Columns), strings.Repeat("w", output.Columns+5)
	screen := &vt{width: output.Columns, rows: [][]rune{[]rune("$ before"), nil}, row: 1}
	b := NewBlock(screen)
	for _, step := range []struct {
		text  string
		lines []string
		want  string
	}{
		{"", []string{"one", wrapped, "two"}, "one\n" + wrapped[:output.Columns] + "\nwwwww\ntwo\n"},
		{"", []string{full, "x", "y"}, full + "\nx\ny\n"},
		{"said\n", []string{"x"}, "said\nx\n"},
		{wrapped + "\n", []string{"x", full}, "said\n" + wrapped[:output.Columns] + "\nwwwww\nx\n" + full + "\n"},
		{"", nil, "said\n" + wrapped[:output.Columns] + "\nwwwww\n"},
	} {
		if err := b.Draw(step.text, step.lines); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff("$ before\n"+step.want, screen.String()); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	}
}

// TestBlockFitsItsScreen checks that lines are dropped from the top if they do not fit the screen.
func TestBlockFitsItsScreen(t *testing.T) {
	t.Parallel()
	var lines []string
	for i := range 2 * screen {
		lines = append(lines, fmt.Sprint(i))
	}
	var out bytes.Buffer
	b := NewBlock(&out)
	if err := b.Draw("", lines); err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(out.String(), "\n"); got != screen-1 || b.lines[got-1] != lines[len(lines)-1] {
		t.Errorf("%d lines, the last is %s", got, b.lines[got-1])
	}
}
