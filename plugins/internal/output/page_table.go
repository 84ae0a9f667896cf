package output

import (
	"fmt"
	"net/netip"
	"strings"
	"unicode/utf8"
)

// PageTable prints aligned columns, as kubectl does. It never shortens a word, because the user may need it
// for a command.
type PageTable struct {
	Head  []string
	Right int // first column with numbers, which are aligned to the right; 0 means none
	rows  [][]string
}

// Row adds a row.
func (t *PageTable) Row(words ...string) {
	for i, w := range words {
		words[i] = Clean(w)
	}
	t.rows = append(t.rows, words)
}

func (t *PageTable) String() string {
	widths := make([]int, len(t.Head))
	for _, row := range append([][]string{t.Head}, t.rows...) {
		for i, w := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(w))
		}
	}

	var b strings.Builder
	for _, row := range append([][]string{t.Head}, t.rows...) {
		line := ""
		for i, w := range row {
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(w))
			if t.Right > 0 && i >= t.Right {
				w = pad + w
			} else {
				w += pad
			}
			line = joinColumn(line, w, i)
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}

func joinColumn(line, word string, i int) string {
	if i == 0 {
		return word
	}
	return line + "  " + word
}

// shortenNames shortens the first cells of the rows to a width, but keeps them distinct. It first
// removes the common end of domain names, then the middle of a name, because nodes are often numbered
// at the end.
func shortenNames(rows [][]string, width int) {
	labels := enough(rows)
	for _, row := range rows {
		if utf8.RuneCountInString(row[0]) <= width {
			continue
		}
		row[0] = beginning(row[0], labels)
		if name := []rune(row[0]); len(name) > width {
			head := width / 2
			row[0] = string(name[:head]) + "…" + string(name[len(name)-(width-head-1):])
		}
	}
}

// enough returns how many labels are needed to distinguish all names.
func enough(rows [][]string) int {
	for labels := 1; ; labels++ {
		short := map[string]bool{}
		whole := true
		for _, row := range rows {
			name := beginning(row[0], labels)
			short[name] = true
			whole = whole && name == row[0]
		}
		if whole || len(short) == len(rows) {
			return labels
		}
	}
}

// beginning returns the first labels of a domain name. IP addresses, which are the names of nodes that
// do not answer, are not shortened.
func beginning(name string, labels int) string {
	if _, err := netip.ParseAddr(name); err == nil || strings.HasPrefix(name, ".") {
		return name
	}
	all := strings.Split(name, ".")
	return strings.Join(all[:min(labels, len(all))], ".")
}

// Table adds aligned columns. If they are too wide, it shortens the names in the first column.
func (p *Page) Table(rows [][]string) {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			row[i] = Clean(cell)
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
	}

	total := 2 * (len(widths) - 1)
	for _, w := range widths {
		total += w
	}
	if total > Columns {
		widths[0] = max(widths[0]-(total-Columns), min(widths[0], 8))
		shortenNames(rows[1:], widths[0])
	}

	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			fmt.Fprintf(&line, "%-*s  ", widths[i], Shorten(cell, widths[i]))
		}
		p.Raw(strings.TrimRight(line.String(), " "))
	}
}
