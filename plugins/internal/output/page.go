package output

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// Columns is the width of all text: that of a serial console.
const Columns = 80

// Page collects text for the user. It removes control characters and wraps lines.
type Page struct{ b strings.Builder }

// Section starts a new paragraph.
func (p *Page) Section(format string, args ...any) {
	if p.b.Len() > 0 {
		p.b.WriteByte('\n')
	}
	p.Line(format, args...)
}

// Line adds a line of text.
func (p *Page) Line(format string, args ...any) {
	p.Fold("", "", fmt.Sprintf(format, args...))
}

// LabelWidth is the width of a fact's name, including the indent.
const LabelWidth = 16

// Fact adds a name and a text. It adds nothing if the text is empty.
func (p *Page) Fact(name, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if text == "" {
		return
	}
	name = Clean(name)
	next := strings.Repeat(" ", LabelWidth)
	first := fmt.Sprintf("  %-*s", LabelWidth-2, name)
	if utf8.RuneCountInString(name) > LabelWidth-3 { // the name of a node must not be shortened
		p.Fold("  ", "  ", name)
		first = next
	}
	p.Fold(first, next, text)
}

// Label returns a name as the label of a fact: "warning" becomes "Warning:".
func Label(name string) string {
	_, size := utf8.DecodeRuneInString(name)
	return strings.ToUpper(name[:size]) + name[size:] + ":"
}

// Fold wraps a text. The first line starts with first, the other lines with next. Words and commands
// that are longer than a line are not broken, so that they can be pasted.
func (p *Page) Fold(first, next, text string) {
	text = Clean(strings.NewReplacer("\n", " ", "\t", " ").Replace(text))
	if strings.TrimSpace(text) == "" {
		return
	}
	for _, line := range Wrap(text, Columns-utf8.RuneCountInString(next)) {
		p.Raw(first + line)
		first = next
	}
}

// Command adds a command that the user can paste. It is never wrapped.
func (p *Page) Command(text string) { p.Raw("  " + Clean(text)) }

// Hint adds a hint in the same format as below an error. A command at its end is not wrapped.
func (p *Page) Hint(text string) {
	if text != "" {
		p.Raw("    hint: " + Clean(text))
	}
}

// Raw adds a line without wrapping it. It only removes control characters.
func (p *Page) Raw(line string) {
	p.b.WriteString(strings.TrimRight(line, " "))
	p.b.WriteByte('\n')
}

func (p *Page) String() string { return p.b.String() }

// Joined joins the words that are not empty.
func Joined(separator string, words ...string) string {
	var some []string
	for _, w := range words {
		if w != "" {
			some = append(some, w)
		}
	}
	return strings.Join(some, separator)
}

// Parens returns a text in parentheses, or "" for an empty text.
func Parens(s string) string {
	if s == "" {
		return ""
	}
	return "(" + s + ")"
}

// Prefixed returns a text with a prefix, or "" for an empty text.
func Prefixed(prefix, s string) string {
	if s == "" {
		return ""
	}
	return prefix + s
}

// Shorten shortens a text to a width.
func Shorten(s string, width int) string {
	runes := []rune(Clean(s))
	if len(runes) <= width {
		return string(runes)
	}
	return string(runes[:width-1]) + "…"
}

// Seconds formats a duration, rounded to seconds.
func Seconds(d time.Duration) string { return d.Round(time.Second).String() }
