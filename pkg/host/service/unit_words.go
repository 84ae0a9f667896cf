package service

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const blank = " \t\r\n"

// escapes is the meaning of a backslash in a text.
type escapes int

const (
	strict    escapes = iota // it begins an escape as in C
	ofCommand                // the same, but an unknown escape is literal, and a semicolon separates commands
	plain                    // the next character is literal; in this mode, the last quote need not be closed
)

// cut decodes the escape at the start of line, which begins with a backslash, and also returns the text after it.
func (mode escapes) cut(line string) (char, rest string, err error) {
	if len(line) == 1 { // systemd ignores a backslash at the end
		return "", "", nil
	}
	if mode == plain {
		return line[1:2], line[2:], nil
	}
	char, rest, known := unescape(line)
	if !known && mode == strict {
		return "", "", fmt.Errorf("unknown escape %s", char)
	}
	return char, rest, nil
}

var (
	errQuote   = errors.New("a quote in ExecStart is not closed")
	errSeveral = errors.New("ExecStart has several commands: write the semicolon in quotes")
	semicolon  = regexp.MustCompile(`^\\?;(\s+|$)`)
)

// words splits a text into words like systemd. With an error, it returns the words before the mistake.
func words(line string, mode escapes) (all []string, err error) {
	var word strings.Builder
	var quote byte // the open quote, or 0
	began := false // a word has begun, even if it is still empty
	for line != "" {
		c := line[0]
		if alone := semicolon.FindString(line); alone != "" && mode == ofCommand && !began {
			line = line[len(alone):]
			if c == ';' && line != "" {
				return all, errSeveral
			} else if c == '\\' {
				all = append(all, ";")
			}
			continue
		}

		switch {
		case c == '\\':
			char, rest, err := mode.cut(line)
			if err != nil {
				return all, err
			}
			word.WriteString(char)
			line = rest
			began = true
			continue
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
			began = true
		case quote == 0 && strings.IndexByte(blank, c) >= 0:
			if began {
				all = append(all, word.String())
			}
			word.Reset()
			began = false
		default:
			word.WriteByte(c)
			began = true
		}
		line = line[1:]
	}

	if quote != 0 && mode != plain {
		return all, errQuote
	}
	if began {
		all = append(all, word.String())
	}
	return all, nil
}

// unescape reads the escape with which a text begins. If the escape is not known, it returns it unchanged.
func unescape(text string) (char, rest string, known bool) {
	switch text[1] {
	case 's':
		return " ", text[2:], true
	case '"', '\'':
		return text[1:2], text[2:], true
	}

	value, multibyte, rest, err := strconv.UnquoteChar(text, 0)
	switch {
	case err != nil:
		return text[:2], text[2:], false
	case multibyte:
		return string(value), rest, true
	}
	return string([]byte{byte(value)}), rest, true
}

// expand replaces the variables in a word by their values. A variable without braces is only replaced if it is the
// whole word. Its value is split into words, of which there may be none.
func expand(word string, value func(name string) string) []string {
	if name, is := strings.CutPrefix(word, "$"); is && !strings.HasPrefix(name, "{") && !strings.HasPrefix(name, "$") {
		all, _ := words(value(name), plain) // no error in this mode
		return all
	}
	return []string{inWord.ReplaceAllStringFunc(word, func(found string) string {
		if found == "$$" {
			return "$"
		}
		return value(found[2 : len(found)-1])
	})}
}

var inWord = regexp.MustCompile(`\$\$|\$\{[^}:]*\}`)

// readVariables reads an environment file. Its syntax is similar to that of a shell.
func readVariables(text string) (env map[string]string, err error) {
	env = map[string]string{}
	if strings.Contains(text, "\x00") {
		return nil, errEncoding
	}

	for {
		text = strings.TrimLeft(text, blank)
		if text == "" {
			return env, nil
		}

		end := strings.IndexAny(text, "=\r\n")
		if text[0] == '#' || text[0] == ';' {
			if continuedComment.MatchString(text) {
				return nil, errComment
			}
			end = strings.IndexAny(text, "\r\n")
		}
		if end < 0 {
			return env, nil
		}

		name := strings.TrimRight(text[:end], blank)
		is := text[end] == '='
		text = text[end+1:]
		if is {
			var v string
			v, text = value(text)
			if !utf8.ValidString(name + v) {
				return nil, errEncoding
			}
			set(env, name, v)
		}
	}
}

var errEncoding = errors.New("the text is not UTF-8")

// Before version 255, systemd took the line after a comment that ends with a backslash for a part of the comment.
var (
	continuedComment = regexp.MustCompile(`^[^\\\r\n]*(\\[^\r\n][^\\\r\n]*)*\\\r?\n[ \t]*[^#;\s]`)
	errComment       = errors.New(`a comment ends with \, and systemd versions differ in whether they ignore the next line`)
)

var validName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// set sets a variable, unless systemd ignores it: a line of a file may begin with "export".
func set(env map[string]string, name, value string) {
	if validName.MatchString(name) {
		env[name] = value
	}
}

// value reads a variable's value up to the end of its line. Quotes are only special at the beginning of the value, or
// after other quotes. Blanks at both ends of the value are ignored, except in quotes.
func value(text string) (value, rest string) {
	var b strings.Builder
	kept, plain := 0, false // length of the value without blanks at its end; whether a word without quotes has begun
	for text != "" {
		c := text[0]
		text = text[1:]
		switch {
		case c == '\n' || c == '\r':
			return b.String()[:kept], text
		case c == '\\' && text != "":
			plain = true
			if text[0] != '\n' && text[0] != '\r' {
				b.WriteByte(text[0])
			}
			text = text[1:]
		case !plain && (c == '"' || c == '\''):
			text = quoted(&b, c, text)
		case strings.IndexByte(blank, c) >= 0:
			if plain {
				b.WriteByte(c)
			}
			continue
		default:
			plain = true
			b.WriteByte(c)
		}
		kept = b.Len()
	}
	return b.String()[:kept], ""
}

// quoted writes a quoted text to b, and returns the text after the closing quote.
func quoted(b *strings.Builder, quote byte, text string) string {
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == quote:
			return text[i+1:]
		case c == '\\' && quote == '"' && i+1 < len(text):
			i++
			if strings.IndexByte("\"\\`$\n", text[i]) < 0 {
				b.WriteByte(c)
			}
			if text[i] != '\n' {
				b.WriteByte(text[i])
			}
		default:
			b.WriteByte(c)
		}
	}
	return ""
}
