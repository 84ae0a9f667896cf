package cluster

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// markdown builds a Markdown text.
type markdown struct{ b strings.Builder }

func (m *markdown) line(format string, args ...any) { fmt.Fprintf(&m.b, format+"\n", args...) }

func (m *markdown) section(title string) { m.line("\n## %s\n", title) }

func (m *markdown) table(columns ...string) {
	m.row(columns...)
	m.b.WriteString(strings.Repeat("| --- ", len(columns)) + "|\n")
}

func (m *markdown) row(cells ...string) {
	for _, c := range cells {
		m.b.WriteString("| " + escape(c) + " ")
	}
	m.b.WriteString("|\n")
}

// escape makes a text safe for a table cell.
func escape(s string) string {
	s = output.Clean(strings.Join(strings.Fields(s), " "))
	s = strings.NewReplacer(`\`, `\\`, "|", `\|`, "<", "&lt;", "*", `\*`, "`", "\\`", "[", `\[`).Replace(s)
	return outerUnderscores.ReplaceAllStringFunc(s, func(run string) string { return strings.Repeat(`\_`, len(run)) })
}

// outerUnderscores matches underscores at the beginning or the end of a word. Only these can mark emphasis. The other ones
// stay unchanged, so that the name of a variable can be copied from the source text.
var outerUnderscores = regexp.MustCompile(`\b_+|_+\b`)

func (m *markdown) String() string { return m.b.String() }
