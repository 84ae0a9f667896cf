package inventory

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// variable is the variable of the script with the target.
const variable = "DIR"

// computed stands for a part of a value that only a shell can determine. No script contains this character.
const computed = "\x00"

// targetIn returns the value that a shell script gives to DIR. It understands assignments, quotes, comments and
// variables, and returns an error if the value depends on anything else.
func targetIn(script string) (string, error) {
	s := &shell{rest: script, values: map[string]string{"HOME": "/root"}}
	for s.rest != "" {
		s.follow(s.command())
	}

	value, isSet := s.values[variable]
	switch {
	case !isSet:
		return "", errors.New("it does not set " + variable)
	case strings.Contains(value, computed):
		return "", errors.New(variable + " is only known when the script runs")
	case directoryOf(value) == "" && !bucket.IsURL(value):
		return "", fmt.Errorf("%s is %q, which is not an absolute path", variable, value)
	}
	return value, nil
}

// shell follows the assignments of a script.
type shell struct {
	rest   string // the text that is not read yet
	values map[string]string

	depth   int  // number of open conditions, loops and functions
	chained bool // the next command follows && or ||
}

var (
	assignment = regexp.MustCompile(`(?s)^([A-Za-z_]\w*)=(.*)$`)
	// expansion matches $NAME, ${NAME} and ${NAME:-DEFAULT}.
	expansion = regexp.MustCompile(`^\$(?:([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?::?[-=]([^{}$"'\\` + "`" + `]+))?\})`)
)

// follow records the assignments of a command. conditional is true if the command may be skipped.
func (s *shell) follow(words []string, conditional bool) {
	for len(words) > 0 && s.isKeyword(words[0]) {
		words = words[1:]
	}
	if slices.ContainsFunc(words, func(w string) bool { return !assignment.MatchString(w) }) {
		if words[0] == "." || words[0] == "source" { // another script can set any variable
			s.values[variable] = computed
		}
		return
	}

	for _, word := range words {
		parts := assignment.FindStringSubmatch(word)
		s.values[parts[1]] = parts[2]
		if conditional || s.depth > 0 {
			s.values[parts[1]] = computed
		}
	}
}

// isKeyword reports whether a word can precede assignments, and counts the blocks that it opens or closes.
func (s *shell) isKeyword(word string) bool {
	switch word {
	case "if", "case", "for", "while", "until", "{":
		s.depth++
	case "fi", "esac", "done", "}":
		s.depth--
	case "export", "readonly", "then", "else", "elif", "do":
	default:
		return false
	}
	return true
}

// command reads the words of the next command, and reports whether it depends on the previous one.
func (s *shell) command() (words []string, conditional bool) {
	conditional = s.chained
	for {
		s.rest = strings.TrimLeft(s.rest, " \t")
		switch {
		case s.rest == "":
			return words, conditional
		case s.skip("\\\n"):
		case s.rest[0] == '#':
			s.rest = s.rest[len(s.before("\n")):]
		case s.skip("&&"), s.skip("||"):
			s.chained = true
			return words, conditional
		case strings.Contains(separators, s.rest[:1]):
			s.rest = s.rest[1:]
			s.chained = s.chained && len(words) == 0
			return words, conditional
		default:
			words = append(words, s.word())
		}
	}
}

// separators end a command.
const separators = "\n;&|()"

// word reads a word, and replaces its quotes and variables.
func (s *shell) word() string {
	var word strings.Builder
	quoted := false
	for s.rest != "" && (quoted || !strings.Contains(" \t"+separators, s.rest[:1])) {
		switch {
		case s.skip(`"`):
			quoted = !quoted
		case !quoted && s.skip("'"):
			word.WriteString(s.through("'"))
		case s.skip("\\\n"):
		case s.skip(`\`):
			if quoted && strings.IndexAny(s.rest, "$`\"\\") != 0 {
				word.WriteString(`\`)
			}
			word.WriteString(s.next())
		case s.skip("`"):
			s.through("`")
			word.WriteString(computed)
		case s.rest[0] == '$':
			word.WriteString(s.expand())
		case !quoted && strings.HasSuffix(word.String(), "=") && s.skip("~/"):
			word.WriteString(s.values["HOME"] + "/")
		default:
			word.WriteString(s.next())
		}
	}
	return word.String()
}

// expand reads an expression that begins with $, and returns its value.
func (s *shell) expand() string {
	parts := expansion.FindStringSubmatch(s.rest)
	if parts == nil {
		s.skipExpression()
		return computed
	}
	s.rest = s.rest[len(parts[0]):]

	value, isSet := s.values[parts[1]+parts[2]]
	switch {
	case value == "" && parts[3] != "":
		return parts[3]
	case !isSet:
		return computed
	}
	return value
}

// skipExpression skips a $, and the parentheses that follow it.
func (s *shell) skipExpression() {
	s.next()
	if !s.skip("(") {
		return
	}
	for open := 1; open > 0 && s.rest != ""; {
		switch s.next() {
		case "(":
			open++
		case ")":
			open--
		}
	}
}

// skip reads a prefix, and reports whether the text begins with it.
func (s *shell) skip(prefix string) (found bool) {
	s.rest, found = strings.CutPrefix(s.rest, prefix)
	return found
}

// next reads one byte. It returns "" at the end.
func (s *shell) next() string {
	n := min(1, len(s.rest))
	text := s.rest[:n]
	s.rest = s.rest[n:]
	return text
}

// before returns the text before a delimiter, without reading it.
func (s *shell) before(delimiter string) string {
	text, _, _ := strings.Cut(s.rest, delimiter)
	return text
}

// through reads up to and including a delimiter, and returns the text before it.
func (s *shell) through(delimiter string) (text string) {
	text, s.rest, _ = strings.Cut(s.rest, delimiter)
	return text
}
