package secret

import (
	"encoding/json"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// size is the number of consecutive characters that identify a secret. Shorter parts can occur in any text. Parts of
// this length are masked, too.
const size = 8

// stars replaces a secret.
const stars = "***"

// Mask hides secrets in printed text. It also finds parts of them, and secrets that were quoted, escaped or
// wrapped.
type Mask struct {
	wholes  []string            // the secrets in all their forms, squeezed; without those in words
	pieces  map[string]struct{} // all substrings of wholes with size bytes
	words   []string            // secrets that are shorter than size
	origins []string            // of secret URLs with a long path, such as "https://host/". Other URLs may begin alike
	manual  string

	mu     sync.Mutex
	public map[string]struct{} // names, paths and URLs that resemble a secret, and are not secret
}

// Guard returns a mask, and streams that hide the secrets that the mask learns later. Data that is written
// to Out is not changed: see [output.Words].
func Guard(streams output.Streams) (*Mask, output.Streams) {
	m := &Mask{pieces: map[string]struct{}{}, public: map[string]struct{}{}}
	return m, output.Masked(streams, m)
}

// Learn adds the secrets in a command line and in the environment.
func (m *Mask) Learn(root *cobra.Command, line []string) {
	secrets, open := separate(root, line)
	secretVariables, openVariables := inEnvironment(root, os.Environ())
	for _, s := range append(secrets, secretVariables...) {
		if s != "" {
			m.add(s)
		}
	}

	m.publishArguments(append(open, openVariables...))
	if dir, err := os.Getwd(); err == nil { // messages have absolute paths
		m.publish(dir)
	}

	if len(m.pieces) > 0 {
		m.manual = manual(root)
	}
}

func (m *Mask) add(secret string) {
	if u, err := url.Parse(secret); err == nil && u.Host != "" && len(u.RequestURI()) > size {
		m.origins = append(m.origins, u.Scheme+"://"+u.Host+"/")
	}

	quoted := inside(strconv.Quote(secret))
	forms := []string{secret, quoted, inside(strconv.QuoteToASCII(secret)), asJSON(secret), asJSON(quoted), url.QueryEscape(secret), url.PathEscape(secret)}
	for i, form := range forms {
		text, _ := squeeze([]byte(form))
		for at := range max(0, len(text)-size+1) {
			m.pieces[string(text[at:at+size])] = struct{}{}
		}
		if len(text) >= size {
			m.wholes = append(m.wholes, string(text))
		} else if i == 0 && !ordinary(secret) {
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

// Hide returns a text in which secrets are replaced by "***". It does not change public names, see [Mask.Publish].
func (m *Mask) Hide(text []byte) []byte {
	if m.empty() || !m.resembles(string(text)) {
		return text
	}

	for _, word := range m.words {
		text = m.hideWord(text, word)
	}

	public := m.publicBytes(text)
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
		if m.reveals(string(squeezed[from:to]), at[from:to], public) {
			begin := at[from]
			for begin > rest && text[begin-1] == '\\' { // leave no half of an escape sequence
				begin--
			}
			clean = append(append(clean, text[rest:begin]...), stars...)
			rest = at[to-1] + 1
		}
		from = to - 1
	}
	return append(clean, text[rest:]...)
}

// reveals reports whether a match has to be hidden. at contains the positions of its bytes in public. A few bytes next
// to a public name match by chance, unless they complete a secret. So do words that form a part of a public name.
func (m *Mask) reveals(match string, at []int, public []bool) bool {
	private := 0
	for _, i := range at {
		if !public[i] {
			private++
		}
	}
	if private == 0 {
		return false
	}
	inOrigin := slices.ContainsFunc(m.origins, func(origin string) bool { return strings.Contains(origin, match) })
	longPart := private >= size && !inOrigin && !m.inPublicName(match)
	secret := longPart || m.hasWhole(match)
	return secret && !strings.Contains(m.manual, strings.ToLower(match))
}

func (m *Mask) empty() bool { return len(m.wholes)+len(m.words) == 0 }

func (m *Mask) has(piece []byte) bool {
	_, has := m.pieces[string(piece)]
	return has
}

// resembles reports whether a text contains a piece of a secret, or a short secret.
func (m *Mask) resembles(text string) bool {
	squeezed, _ := squeeze([]byte(text))
	for from := 0; from+size <= len(squeezed); from++ {
		if m.has(squeezed[from : from+size]) {
			return true
		}
	}
	return containsAny(text, m.words)
}

// hasWhole reports whether a text contains a complete secret.
func (m *Mask) hasWhole(text string) bool {
	squeezed, _ := squeeze([]byte(text))
	return containsAny(string(squeezed), m.wholes) || containsAny(text, m.words)
}

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// hideWord hides a word unless it is part of a longer one, or of a public name.
func (m *Mask) hideWord(text []byte, word string) (clean []byte) {
	public := m.publicBytes(text)
	rest := 0
	for _, from := range occurrences(text, word) {
		to := from + len(word)
		before, _ := utf8.DecodeLastRune(text[:from])
		after, _ := utf8.DecodeRune(text[to:])
		if !inWord(before) && !inWord(after) && slices.Contains(public[from:to], false) {
			clean = append(clean, text[rest:from]...)
			clean = append(clean, stars...)
			rest = to
		}
	}
	return append(clean, text[rest:]...)
}

func inWord(r rune) bool { return r != utf8.RuneError && (unicode.IsLetter(r) || unicode.IsDigit(r)) }

// squeeze removes the characters that tables and wrapped lines can insert into a word. at contains the
// original position of each byte.
func squeeze(text []byte) (squeezed []byte, at []int) {
	squeezed = make([]byte, 0, len(text))
	at = make([]int, 0, len(text))
	for i := 0; i < len(text); {
		r, width := utf8.DecodeRune(text[i:])
		printable := unicode.IsPrint(r) || r == utf8.RuneError
		if line := r >= '─' && r <= '╿'; !line && !unicode.IsSpace(r) && printable {
			for j := range width {
				squeezed = append(squeezed, text[i+j])
				at = append(at, i+j)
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
