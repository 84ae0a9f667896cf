package secret

import (
	"bytes"
	"encoding/json"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/plugins/internal/iostreams"
)

// size is the number of consecutive characters that identify a secret. Shorter parts can occur in any text.
const size = 8

// Mask hides secrets in printed text. It also finds parts of them, and secrets that were quoted, escaped or
// wrapped.
type Mask struct {
	pieces map[string]struct{} // all substrings of secrets with size bytes
	words  []string            // secrets that are shorter than size
	places []string            // paths and URLs that are not secret
	manual string
}

// Guard returns a mask, and streams that hide the secrets that the mask learns later. Data that is written
// to Out is not changed: see [iostreams.Words].
func Guard(streams iostreams.Streams) (*Mask, iostreams.Streams) {
	m := &Mask{pieces: map[string]struct{}{}}
	streams.Out, streams.ErrOut = iostreams.FilterWords(streams.Out, m.Hide), iostreams.Filter(streams.ErrOut, m.Hide)
	return m, streams
}

// Learn adds the secrets in a command line and in the environment.
func (m *Mask) Learn(root *cobra.Command, line []string) {
	secrets, open := separate(root, line)
	for _, s := range append(secrets, inEnvironment(root, os.Environ())...) {
		if s != "" {
			m.add(s)
		}
	}
	for _, s := range open {
		if strings.Contains(s, "/") {
			m.places = append(m.places, s)
		}
	}
	if len(m.pieces) > 0 {
		m.manual = manual(root)
	}
}

func (m *Mask) add(secret string) {
	quoted := inside(strconv.Quote(secret))
	forms := []string{secret, quoted, inside(strconv.QuoteToASCII(secret)), asJSON(secret), asJSON(quoted), url.QueryEscape(secret), url.PathEscape(secret)}
	for i, form := range forms {
		text, _ := squeeze([]byte(form))
		for at := range max(0, len(text)-size+1) {
			m.pieces[string(text[at:at+size])] = struct{}{}
		}
		if i == 0 && len(text) < size && !ordinary(secret) {
			m.words = append(m.words, secret)
		}
	}
}

// ordinary reports whether a short secret is likely to occur in any text.
func ordinary(s string) bool {
	return len(s) < 4 || strings.Trim(s, "0123456789") == "" || strings.Trim(s, "abcdefghijklmnopqrstuvwxyz") == ""
}

func asJSON(s string) string {
	text, _ := json.Marshal(s) // never fails for a string
	return inside(string(text))
}

// inside returns a quoted string without its quotes.
func inside(quoted string) string { return quoted[1 : len(quoted)-1] }

// Hide returns a text in which secrets are replaced by "***". It does not change paths and URLs from the
// command line, even if they contain a secret: printed commands need them, and hiding a part would reveal
// that this part is a secret.
func (m *Mask) Hide(text []byte) []byte {
	for _, word := range m.words {
		text = m.hideWord(text, word)
	}
	if len(m.pieces) == 0 {
		return text
	}
	squeezed, at := squeeze(text)
	var clean []byte
	rest := 0 // start of the text that is not in clean yet
	for from := 0; from+size <= len(squeezed); from++ {
		to := from
		for ; to+size <= len(squeezed) && m.has(squeezed[to:to+size]); to++ {
		}
		if to == from {
			continue
		}
		to += size - 1
		if !strings.Contains(m.manual, strings.ToLower(string(squeezed[from:to]))) && !m.inPlace(text, at[from], at[to-1]+1) {
			begin := at[from]
			for begin > rest && text[begin-1] == '\\' { // half an escape sequence would make JSON invalid
				begin--
			}
			clean = append(append(clean, text[rest:begin]...), "***"...)
			rest = at[to-1] + 1
		}
		from = to - 1
	}
	if clean == nil {
		return text
	}
	return append(clean, text[rest:]...)
}

func (m *Mask) has(piece []byte) bool {
	_, has := m.pieces[string(piece)]
	return has
}

// archive matches the URL of a bucket, with a prefix that needs no quotes.
var archive = regexp.MustCompile(`(?:s3|azure)://[a-z0-9][a-z0-9.-]+[a-z0-9](/[^\s"'\\]*)?`)

// inPlace reports whether a part of a text is in a path or URL that is not secret.
func (m *Mask) inPlace(text []byte, from, to int) bool {
	for _, at := range archive.FindAllIndex(text, -1) {
		if at[0] <= from && to <= at[1] && len(embeddedSecrets(string(text[at[0]:at[1]]))) == 0 {
			return true
		}
	}
	for _, place := range m.places {
		if len(place) >= to-from && bytes.Contains(text[max(0, to-len(place)):min(len(text), from+len(place))], []byte(place)) {
			return true
		}
	}
	return false
}

// hideWord hides a word unless it is part of a longer one.
func (m *Mask) hideWord(text []byte, word string) []byte {
	for from := 0; ; {
		i := bytes.Index(text[from:], []byte(word))
		if i < 0 {
			return text
		}
		from += i
		before, _ := utf8.DecodeLastRune(text[:from])
		after, _ := utf8.DecodeRune(text[from+len(word):])
		if !inWord(before) && !inWord(after) && !m.inPlace(text, from, from+len(word)) {
			text = bytes.Join([][]byte{text[:from], text[from+len(word):]}, []byte("***"))
		}
		from++
	}
}

func inWord(r rune) bool { return r != utf8.RuneError && (unicode.IsLetter(r) || unicode.IsDigit(r)) }

// squeeze removes the characters that tables and wrapped lines can insert into a word. at contains the
// original position of each byte.
func squeeze(text []byte) (squeezed []byte, at []int) {
	squeezed, at = make([]byte, 0, len(text)), make([]int, 0, len(text))
	for i := 0; i < len(text); {
		r, width := utf8.DecodeRune(text[i:])
		printable := unicode.IsPrint(r) || r == utf8.RuneError
		if line := r >= '─' && r <= '╿'; !line && !unicode.IsSpace(r) && printable {
			for j := range width {
				squeezed, at = append(squeezed, text[i+j]), append(at, i+j)
			}
		}
		i += width
	}
	return squeezed, at
}

// manual returns the whole help text. A part of a secret that also occurs there is not hidden, because
// hiding it would only reveal that it is part of a secret.
func manual(root *cobra.Command) string {
	var text strings.Builder
	add := func(words ...string) {
		for _, w := range words {
			text.WriteString(w + "\n")
		}
	}
	var read func(*cobra.Command)
	read = func(cmd *cobra.Command) {
		add(cmd.CommandPath(), cmd.Short, cmd.Long, cmd.Example)
		for _, sub := range cmd.Commands() {
			read(sub)
		}
	}
	read(root)
	visit(root, func(f *pflag.Flag) { add("--"+f.Name, f.Usage) })
	squeezed, _ := squeeze([]byte(text.String()))
	return strings.ToLower(string(squeezed))
}
