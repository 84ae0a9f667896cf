package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// pattern is an argument of go test -run, or one of its alternatives.
type pattern struct {
	place, text string
	levels      []*regexp.Regexp // for the test, its subtest, and so on
}

// readPatterns reads a file with a pattern in each line, and comments that begin with #. It returns nil if path is "".
func readPatterns(path string) (patterns []pattern, err error) {
	if path == "" {
		return nil, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		for _, alternative := range split(line, '|') {
			p := pattern{place: fmt.Sprintf("%s:%d", path, i+1), text: alternative}
			for _, level := range split(alternative, '/') {
				expr, err := regexp.Compile(strings.ReplaceAll(level, " ", "_")) // as in the names of tests
				if err != nil {
					return nil, fmt.Errorf("%s: %w", p.place, err)
				}
				p.levels = append(p.levels, expr)
			}
			patterns = append(patterns, p)
		}
	}
	if len(patterns) == 0 {
		return nil, fmt.Errorf("%s contains no pattern", path)
	}
	return patterns, nil
}

// split divides a regular expression at each separator outside of brackets and parentheses, as go test does.
func split(expr string, separator byte) (parts []string) {
	start, depth, inClass := 0, 0, false
	for i := 0; i < len(expr); i++ {
		switch c := expr[i]; {
		case c == '\\':
			i++
		case c == '[' || c == ']':
			inClass = c == '['
		case inClass:
		case c == '(':
			depth++
		case c == ')':
			depth--
		case c == separator && depth == 0:
			parts, start = append(parts, expr[start:i]), i+1
		}
	}
	return append(parts, expr[start:])
}

// matches reports whether a test matches all levels. A parent does not count, because it also passes if none of its
// subtests match.
func (p pattern) matches(test string) bool {
	names := strings.Split(test, "/")
	for i, level := range p.levels {
		if i >= len(names) || !level.MatchString(names[i]) {
			return false
		}
	}
	return true
}
