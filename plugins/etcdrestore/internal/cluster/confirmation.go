package cluster

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// confirmation is what recover, run, rollback and rejoin show before their question.
type confirmation struct {
	headline string
	cluster  string // its context and API server, or its hosts
	action   string
	steps    string   // whole lines, instead of action
	restores string   // the objects that come back
	loss     []string // each begins a line
	warnings []string // further lines of a warning are commands
	moves    string   // where etcd's data moves; "" if its path stays
	downtime string
	wayBack  wayBack
	risks    []string
	notes    []string
}

// wayBack says how the user can undo a change.
type wayBack struct {
	text    string
	command string // "" if there is none
}

// screenLines leaves two of 24 lines for the question.
const screenLines = 22

// warn adds the warnings that are neither empty nor known.
func (c *confirmation) warn(texts ...string) {
	for _, text := range texts {
		if text != "" && !slices.Contains(c.warnings, text) {
			c.warnings = append(c.warnings, text)
		}
	}
}

// paragraph is a part of a confirmation.
type paragraph struct {
	text  string
	limit int // of its lines, if the confirmation is shortened; 0 if it is never cut
}

func (c confirmation) paragraphs() []paragraph {
	spare := 2
	if len(c.warnings) > 0 { // the risks have to fit below them
		spare = 0
	}

	var headline, back output.Page
	headline.Fold("", "  ", c.headline)
	if c.wayBack.command != "" {
		back.Command("  " + c.wayBack.command)
	}

	all := []paragraph{
		{headline.String(), 3 + spare/2},
		{labeled("Cluster:", c.cluster), 2},
		{labeled("Action:", c.action), 3},
		{c.steps, 0},
		{labeled("Restores:", c.restores), 2},
		{labeled("Data loss:", c.loss...), 4 + spare},
		{c.warningText(), 5},
		{labeled("Data path:", c.moves), 2},
		{labeled("Downtime:", c.downtime), 2},
		{labeled("Rollback:", c.wayBack.text), 2},
		{back.String(), 1},
		{labeled("Risk:", c.risks...), 0},
	}
	for _, note := range c.notes {
		all = append(all, paragraph{labeled("Note:", note), 0})
	}
	return all
}

// labeled returns the lines for a label and its texts, or "" if all are empty.
func labeled(label string, texts ...string) string {
	var p output.Page
	for _, text := range texts {
		p.Fact(label, "%s", text)
		label = ""
	}
	return p.String()
}

func (c confirmation) warningText() string {
	var p output.Page
	for _, warning := range c.warnings {
		text, commands, _ := strings.Cut(warning, "\n")
		p.Fact("Warning:", "%s", text)
		for command := range strings.Lines(commands) {
			p.Command("  " + strings.TrimSpace(command))
		}
	}
	return p.String()
}

// Words returns the whole confirmation. If it exceeds a screen, the warnings come first, so that the loss stays next to the question.
func (c confirmation) Words() string {
	text := c.joined()
	if rowsOf(text) <= screenLines || len(c.warnings) == 0 {
		return text
	}
	warnings := c.warningText()
	c.warnings = []string{"read the " + output.Count(len(c.warnings), "warning") + " above"}
	return warnings + c.joined()
}

func (c confirmation) joined() string {
	var text strings.Builder
	for _, p := range c.paragraphs() {
		text.WriteString(p.text)
	}
	return text.String()
}

// rowsOf returns how many rows a text takes on a terminal, which wraps long commands.
func rowsOf(text string) (rows int) {
	for line := range strings.Lines(text) {
		width := utf8.RuneCountInString(strings.TrimSuffix(line, "\n"))
		rows += max(1, (width+output.Columns-1)/output.Columns)
	}
	return rows
}

// leastNoteLines is the length below which a note is omitted instead of cut, because its beginning would explain nothing.
const leastNoteLines = 3

// shortened returns at most one screen. The notes get the remaining lines, in their order.
func (c confirmation) shortened() string {
	if text := c.joined(); strings.Count(text, "\n") <= screenLines {
		return text
	}

	const room = screenLines - 1
	notes := c.notes
	c.notes = nil
	text := fitParagraphs(c.paragraphs(), room)

	for len(notes) > 0 {
		note := labeled("Note:", notes[0])
		free := room - strings.Count(text, "\n")
		if free < min(strings.Count(note, "\n"), leastNoteLines) {
			break
		}
		text += firstLines(note, free)
		notes = notes[1:]
	}

	text += "Summary shortened"
	if len(notes) > 0 {
		text += " (" + output.Count(len(notes), "note") + " omitted)"
	}
	return text + ". For all details, add --dry-run -o yaml.\n"
}

// fitParagraphs cuts each paragraph at its limit, and cuts the longest ones further until all fit into room lines.
func fitParagraphs(all []paragraph, room int) string {
	for most := room; ; most-- {
		var text strings.Builder
		for _, p := range all {
			text.WriteString(firstLines(p.text, min(p.limit, most)))
		}
		if most == 1 || strings.Count(text.String(), "\n") <= room {
			return text.String()
		}
	}
}

// firstLines returns the first n lines of a text, and marks a cut with "…". It returns all lines if n is 0.
func firstLines(text string, n int) string {
	lines := slices.Collect(strings.Lines(text))
	if n == 0 || len(lines) <= n {
		return text
	}
	last := strings.TrimSuffix(lines[n-1], "\n") + " …"
	return strings.Join(lines[:n-1], "") + output.Shorten(last, output.Columns) + "\n"
}
