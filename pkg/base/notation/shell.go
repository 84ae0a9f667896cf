package notation

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ShellWord returns s as one word of a shell command. It writes characters that are not printable as escape
// sequences, which bash, zsh and ksh understand. Otherwise users could not see what a command contains, and a
// terminal would interpret control characters.
func ShellWord(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:=,@%+"
	if s != "" && strings.Trim(s, plain) == "" {
		return s
	}
	if !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		escaped := strconv.Quote(s)
		return "$'" + strings.ReplaceAll(escaped[1:len(escaped)-1], "'", `\'`) + "'"
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
