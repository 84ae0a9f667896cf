package staticpod

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Replace returns the text with the string at v replaced by value. If v is an alias, Replace writes the
// string instead of the alias, so that the anchor keeps its value.
//
// It keeps the style of the old string: a string without quotes only gets quotes if the new one needs them.
func (d *Document) Replace(v Value, value string) ([]byte, error) {
	old, ok := v.Text()
	switch {
	case !ok:
		return nil, fmt.Errorf("%w: line %d: the value is not a string", ErrStyle, v.Line())
	case !printable(old):
		return nil, hint.New(fmt.Errorf("%w: line %d: %q", ErrStyle, v.Line(), old), "write the value on one line, without invisible characters")
	case !printable(value):
		return nil, fmt.Errorf("%w: %q", ErrValue, value)
	case old == value:
		return bytes.Clone(d.text), nil
	}

	start, end, ok := d.find(v.node)
	if !ok {
		return nil, hint.New(fmt.Errorf("%w: line %d: %q", ErrStyle, v.Line(), old), "write the value on one line, without a tag, in a file in UTF-8")
	}

	for _, spelling := range spellings(v.node, value) {
		text := splice(d.text, start, end, spelling)
		edited, err := ParseDocument(text)
		switch {
		case err != nil || !edited.exchange(v.path, value, old):
		case reflect.DeepEqual(d.data, edited.data):
			return text, nil
		default:
			return nil, hint.New(fmt.Errorf("%w: line %d: %q", ErrSharedValue, v.Line(), old), "write the value out wherever it is used, without anchor and alias")
		}
	}
	return nil, fmt.Errorf("%w: line %d: %q", ErrStyle, v.Line(), old)
}

// exchange replaces the string old in d.data, but not in the text. It returns false if path does not lead to
// old.
func (d *Document) exchange(path []any, old, by string) bool {
	if len(path) == 0 {
		found := d.data == any(old)
		d.data = by
		return found
	}

	at := d.data
	for _, step := range path[:len(path)-1] {
		at = child(at, step)
	}
	last := path[len(path)-1]
	if child(at, last) != any(old) {
		return false
	}

	switch at := at.(type) {
	case map[string]any:
		at[last.(string)] = by
	case []any:
		at[last.(int)] = by
	}
	return true
}

// child returns the value for a key or an index, or nil if there is none.
func child(data, step any) any {
	switch data := data.(type) {
	case map[string]any:
		key, _ := step.(string)
		return data[key]
	case []any:
		if i, is := step.(int); is && i < len(data) {
			return data[i]
		}
	}
	return nil
}

func splice(text []byte, start, end int, by string) []byte {
	out := make([]byte, 0, len(text)+len(by))
	out = append(out, text[:start]...)
	out = append(out, by...)
	return append(out, text[end:]...)
}

func printable(s string) bool {
	return s != "" && utf8.ValidString(s) && strings.IndexFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) < 0
}

// spellings returns the possible ways to write value in the style of n, the best one first.
func spellings(n *yaml.Node, value string) []string {
	double := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value) + `"`
	switch {
	case n.Style&yaml.DoubleQuotedStyle != 0:
		return []string{double}
	case n.Style&yaml.SingleQuotedStyle != 0:
		return []string{`'` + strings.ReplaceAll(value, `'`, `''`) + `'`}
	case n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		return []string{value}
	default:
		return []string{value, double}
	}
}

// find returns which bytes of the text the string at n takes. It checks that they are really there.
func (d *Document) find(n *yaml.Node) (start, end int, ok bool) {
	if n == nil {
		return 0, 0, false
	}

	start, ok = offset(d.text, n.Line, n.Column)
	if !ok {
		return 0, 0, false
	}

	if n.Kind == yaml.AliasNode {
		name := "*" + n.Value
		return start, start + len(name), bytes.HasPrefix(d.text[start:], []byte(name))
	}

	if start, ok = skipAnchor(d.text, start, n.Anchor); !ok {
		return 0, 0, false
	}
	rest := d.text[start:]
	switch {
	case n.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle) != 0:
		length := quoted(rest)
		return start, start + length, length > 0
	case n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		from, ok := blockLine(rest, n.Value)
		return start + from, start + from + len(n.Value), ok
	default:
		return start, start + len(n.Value), bytes.HasPrefix(rest, []byte(n.Value))
	}
}

// offset converts a position of the YAML library to an offset in bytes. The library counts characters,
// recognizes more kinds of line endings than other programs, and does not count a byte order mark.
func offset(text []byte, line, column int) (int, bool) {
	at := 0
	if bytes.HasPrefix(text, []byte("\ufeff")) {
		at = len("\ufeff")
	}

	for line--; line > 0; line-- {
		for {
			if at >= len(text) {
				return 0, false
			}
			r, size := utf8.DecodeRune(text[at:])
			at += size
			if r == '\r' && at < len(text) && text[at] == '\n' {
				at++
			}
			if isBreak(r) {
				break
			}
		}
	}

	for column--; column > 0; column-- {
		if at >= len(text) {
			return 0, false
		}
		_, size := utf8.DecodeRune(text[at:])
		at += size
	}
	return at, at < len(text)
}

func isBreak(r rune) bool { return strings.ContainsRune("\r\n\u0085\u2028\u2029", r) }

// skipAnchor skips an anchor and the white space after it, to the beginning of the value.
func skipAnchor(text []byte, at int, anchor string) (int, bool) {
	if anchor == "" {
		return at, true
	}
	if !bytes.HasPrefix(text[at:], []byte("&"+anchor)) {
		return 0, false
	}
	at += 1 + len(anchor)
	for at < len(text) && strings.IndexByte(" \t\r\n", text[at]) >= 0 {
		at++
	}
	return at, at < len(text)
}

// quoted returns the length of the quoted string at the beginning of text, or 0 if there is none.
func quoted(text []byte) int {
	quote := text[0]
	if quote != '"' && quote != '\'' {
		return 0
	}

	for i := 1; i < len(text); i++ {
		switch {
		case text[i] == '\\' && quote == '"':
			i++
		case text[i] != quote:
		case quote == '\'' && i+1 < len(text) && text[i+1] == quote:
			i++
		default:
			return i + 1
		}
	}
	return 0
}

// blockLine returns the offset of the only line of a block scalar, below its header.
func blockLine(text []byte, value string) (int, bool) {
	header := bytes.IndexAny(text, "\r\n")
	if header < 0 {
		return 0, false
	}
	if style := text[0]; style != '|' && style != '>' {
		return 0, false
	}
	at := header
	for at < len(text) && strings.IndexByte(" \r\n", text[at]) >= 0 {
		at++
	}
	return at, bytes.HasPrefix(text[at:], []byte(value))
}
