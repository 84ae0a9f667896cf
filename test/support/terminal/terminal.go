// Package terminal shows the output of a program as a user sees it on a terminal, as text or as a picture.
package terminal

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The size of the terminal, in characters.
const (
	Width  = 80
	Height = 24
)

// Screen contains the rows of a terminal, including those that have scrolled away.
type Screen []row

type row struct {
	cells []string // one character each
	wraps bool     // the line continues in the next row
}

// token matches an escape sequence with its parameters and its letter, or one character.
var token = regexp.MustCompile(`(?s)\x1b\[([\d;?]*)([A-Za-z])|.`)

// Render returns the screen after an output. It knows the escape sequences that move up and erase, and ignores the others.
func Render(output string) Screen {
	c := cursor{screen: make(Screen, 1)}
	for _, match := range token.FindAllStringSubmatch(output, -1) {
		text, parameter, letter := match[0], match[1], match[2]
		switch {
		case text == "\r":
			c.column = 0
		case text == "\n":
			c.nextRow(false)
		case letter == "A":
			c.up(parameter)
		case letter == "J":
			c.screen = c.screen[:c.row+1]
			c.eraseRest()
		case letter == "K":
			c.eraseRest()
		case letter == "":
			c.put(text)
		}
	}
	return c.screen
}

// Visible returns the rows that have not scrolled away.
func (s Screen) Visible() Screen { return s[max(0, len(s)-Height):] }

// String returns the text. Like a copy with the mouse, it joins the rows of a wrapped line.
func (s Screen) String() string {
	var text strings.Builder
	for i, r := range s {
		text.WriteString(strings.Join(r.cells, ""))
		if !r.wraps && i < len(s)-1 {
			text.WriteByte('\n')
		}
	}
	return text.String()
}

// cursor writes to a screen.
type cursor struct {
	screen      Screen
	row, column int
}

func (c *cursor) nextRow(wraps bool) {
	c.screen[c.row].wraps = wraps
	c.column = 0
	c.row++
	if c.row == len(c.screen) {
		c.screen = append(c.screen, row{})
	}
}

func (c *cursor) up(parameter string) {
	rows, err := strconv.Atoi(parameter)
	if err != nil {
		rows = 1 // the default of the escape sequence
	}
	c.row -= rows
}

func (c *cursor) eraseRest() {
	r := &c.screen[c.row]
	r.cells = r.cells[:c.column]
}

func (c *cursor) put(character string) {
	if c.column == Width {
		c.nextRow(true)
	}
	r := &c.screen[c.row]
	end := min(c.column+1, len(r.cells))
	r.cells = slices.Replace(r.cells, c.column, end, character)
	c.column++
}
