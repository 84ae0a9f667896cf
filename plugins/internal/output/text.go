package output

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Clean makes a string from another source, such as the name of a member or a message from a server, safe
// to print. It removes control characters, which could move the cursor or rewrite the screen, and invisible
// characters, which could reorder the text.
func Clean(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, s)
}

// CleanJSON makes JSON safe to print without changing its meaning. It escapes the characters that
// encoding/json does not escape: DEL, the control characters after it, and invisible characters.
func CleanJSON(text []byte) []byte { return escape(text, unicode.MaxRune) }

// JSONForYAML escapes the characters in JSON that a YAML parser rejects: unescaped control characters, and
// escaped surrogate halves.
func JSONForYAML(text []byte) []byte { return escape(text, 0xffff) }

// escape escapes invisible characters up to last.
func escape(text []byte, last rune) []byte {
	strange := func(r rune) bool { return r >= 0x7f && r <= last && !unicode.IsPrint(r) }
	if bytes.IndexFunc(text, strange) < 0 {
		return text
	}

	clean := make([]byte, 0, len(text)+64)
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if !strange(r) {
			clean = append(clean, text[:size]...)
		} else if high, low := utf16.EncodeRune(r); high != unicode.ReplacementChar {
			clean = fmt.Appendf(clean, `\u%04x\u%04x`, high, low)
		} else {
			clean = fmt.Appendf(clean, `\u%04x`, r)
		}
		text = text[size:]
	}
	return clean
}

// Quote quotes s so that a shell takes it as one word.
func Quote(s string) string { return notation.ShellWord(s) }

// Count formats a number of things: "1 node", "2 nodes".
func Count(n int, thing string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(n, thing, ""))
}
