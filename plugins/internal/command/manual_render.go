package command

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// page is a topic while it is converted to plain text. It supports the Markdown that the manual uses.
type page struct {
	topic   Topic
	program string
	targets map[string]string // of links in reference style, by their labels

	blocks   []string
	hasLinks bool // to other topics
}

var (
	listItem   = regexp.MustCompile(`^ *(?:-|\d+\.) `)
	definition = regexp.MustCompile(`(?m)^\[([^\]]+)\]: (\S+)\n`)
)

// render returns Markdown as plain text.
func render(t Topic, markdown, program string) string {
	p := &page{topic: t, program: program, targets: map[string]string{}}
	for _, m := range definition.FindAllStringSubmatch(markdown, -1) {
		p.targets[m[1]] = m[2]
	}

	lines := strings.Split(definition.ReplaceAllString(markdown, ""), "\n")
	for len(lines) > 0 {
		lines = lines[p.addBlock(lines):]
	}

	if p.hasLinks {
		p.blocks = append(p.blocks, "To follow a link [help TOPIC]: "+program+" help TOPIC")
	}
	return strings.Join(p.blocks, "\n\n") + "\n"
}

// addBlock converts the block at the beginning of lines, and returns its number of lines.
func (p *page) addBlock(lines []string) int {
	first := lines[0]
	switch {
	case first == "":
		return 1
	case isFence(first):
		n := 1 + lengthUntil(lines[1:], isFence)
		p.blocks = append(p.blocks, code(lines[1:n]))
		return min(n+1, len(lines))
	case strings.HasPrefix(first, "#"):
		p.blocks = append(p.blocks, p.heading(first))
		return 1
	}

	n := lengthUntil(lines, func(line string) bool { return line == "" || isFence(line) })
	if strings.HasPrefix(first, "|") {
		p.blocks = append(p.blocks, p.table(lines[:n]))
	} else {
		p.blocks = append(p.blocks, p.prose(lines[:n]))
	}
	return n
}

func isFence(line string) bool { return strings.HasPrefix(line, "```") }

// lengthUntil returns the number of lines before the first one that ends a block.
func lengthUntil(lines []string, ends func(string) bool) int {
	if i := slices.IndexFunc(lines, ends); i >= 0 {
		return i
	}
	return len(lines)
}

// code returns a block that can be pasted. It is indented, unless that would break a here-document.
func code(lines []string) string {
	text := strings.Join(lines, "\n")
	if strings.Contains(text, "<<") {
		return text
	}
	return regexp.MustCompile(`(?m)^.`).ReplaceAllString(text, "    $0")
}

func (p *page) heading(line string) string {
	marks, title, _ := strings.Cut(line, " ")
	title = p.inline(title)
	rule := "-"
	if marks == "#" {
		rule = "="
	}
	return title + "\n" + strings.Repeat(rule, min(width(title), columns))
}

// prose returns a paragraph, or the items of a list.
func (p *page) prose(lines []string) string {
	var items []string
	for len(lines) > 0 {
		n := 1 + lengthUntil(lines[1:], listItem.MatchString)
		mark := listItem.FindString(lines[0])
		text := strings.Join(strings.Fields(strings.Join(lines[:n], " ")[len(mark):]), " ")
		items = append(items, fold(mark, strings.Repeat(" ", len(mark)), p.inline(text)))
		lines = lines[n:]
	}
	return strings.Join(items, "\n")
}

// table returns aligned columns if they fit, and otherwise a paragraph for each row.
func (p *page) table(lines []string) string {
	var rows [][]string
	for _, line := range slices.Concat(lines[:1], lines[min(2, len(lines)):]) { // the second line only has dashes
		var cells []string
		for cell := range strings.SplitSeq(strings.Trim(line, "|"), "|") {
			cells = append(cells, p.inline(strings.TrimSpace(cell)))
		}
		rows = append(rows, cells)
	}

	if text, fits := aligned(rows); fits {
		return text
	}
	return records(rows[0], rows[1:])
}

// aligned returns a table with a line for each row, and whether it fits the page.
func aligned(rows [][]string) (text string, fits bool) {
	widths := map[int]int{}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], width(cell))
		}
	}

	var lines []string
	for _, row := range rows {
		line := ""
		for i, cell := range row {
			line += "  " + cell + strings.Repeat(" ", widths[i]-width(cell))
		}
		lines = append(lines, strings.TrimRight(line, " "))
	}
	tooWide := slices.ContainsFunc(lines, func(line string) bool { return width(line) > columns })
	return strings.Join(lines, "\n"), !tooWide
}

// records returns a paragraph for each row, in which each cell follows the title of its column.
func records(titles []string, rows [][]string) string {
	var paragraphs []string
	for _, row := range rows {
		var lines []string
		for i, cell := range row {
			if cell == "" {
				continue
			}

			if i < len(titles) && titles[i] != "" {
				cell = titles[i] + ": " + cell
			}
			mark := "  "
			if len(lines) == 0 {
				mark = "- "
			}
			lines = append(lines, fold(mark, "    ", cell))
		}
		paragraphs = append(paragraphs, strings.Join(lines, "\n"))
	}
	return strings.Join(paragraphs, "\n")
}

// word matches text between spaces. Inline code and the name of a topic count as one word, so that they can be copied.
var word = regexp.MustCompile("(?:`[^`]*`|\\[help \\S+|[^ ])+")

// fold breaks text into lines. The first line begins with first, and the others with next.
func fold(first, next, text string) string {
	var lines []string
	line := first
	for i, w := range word.FindAllString(text, -1) {
		switch {
		case i == 0:
			line += w
		case width(line)+1+width(w) > columns:
			lines = append(lines, line)
			line = next + w
		default:
			line += " " + w
		}
	}
	return strings.Join(append(lines, line), "\n")
}

func width(text string) int { return utf8.RuneCountInString(text) }
