package service

import (
	"cmp"
	"regexp"
	"strings"
)

// longest is the longest error that LastError returns, in characters.
const longest = 300

// Removal is in the warning with which a removed member of etcd begins to stop. Its later errors only follow from that.
const Removal = "permanently removed"

// LastError returns the last error that ended a program, from the lines of its log, or "" if there is none. It knows
// the formats of etcd, of Kubernetes and of the Go runtime.
func LastError(lines []string) string {
	last := ""
	for _, line := range lines {
		if why := fatal(strings.TrimSpace(line)); why != "" && !strings.Contains(last, Removal) {
			last = why
		}
	}
	return cutLine(last)
}

// LogEnd returns the last line of a log, or "" if it is empty. The last error is added if it is in an earlier line. It
// replaces the last line of a stack trace or of a help text, which explains nothing.
func LogEnd(lines []string) string {
	last := ""
	for _, line := range lines {
		last = cmp.Or(strings.TrimSpace(line), last)
	}

	why := LastError(lines)
	switch {
	case why == "":
		return cutLine(last)
	case fatal(last) != "" || ending.MatchString(why):
		return why
	default:
		return why + " … " + cutLine(last)
	}
}

// ShortenError returns a message of another program on one line, with the length of an error from a log.
func ShortenError(message string) string { return AbridgeError(message, longest) }

func cutLine(line string) string {
	if text := []rune(line); len(text) > longest {
		return string(text[:longest]) + "…"
	}
	return line
}

// ending matches the beginning of the last error of other programs.
var ending = regexp.MustCompile(`^((panic|fatal error|Error|SIG[A-Z]+|flag provided but not defined|flag needs an argument|bad flag syntax|exec \S+): |` +
	`invalid (boolean )?value ".*" for (flag )?-)`)

// fatal returns the error in a line that ends a program, or "".
func fatal(line string) string {
	if e, hasLevel := leveled(line); hasLevel {
		if e.rank != exit {
			return ""
		}
		return e.text
	}
	if r, _ := kubeletRecord(line); r.level == 'E' || r.level == 'F' {
		return r.body
	}
	if ending.MatchString(line) {
		return line
	}
	return ""
}
