package object

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// isInvisible reports whether a character controls the terminal, has no width, or looks like a space without being one.
func isInvisible(r rune) bool {
	if r < utf8.RuneSelf {
		return !unicode.IsPrint(r)
	}
	return !unicode.IsPrint(r) || unicode.In(r, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)
}

// isLegible reports whether a reader can see every byte of a text.
func isLegible(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, isInvisible)
}

// escaped returns a text with escapes such as \x1b and \u00a0 instead of invisible characters and invalid bytes. Unlike
// output.Clean, it keeps texts different that differ only in those.
func escaped(text string) string {
	if isLegible(text) {
		return text
	}

	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case isLegible(text[:size]):
			b.WriteString(text[:size])
		case size == 1:
			fmt.Fprintf(&b, `\x%02x`, text[0])
		default:
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
		text = text[size:]
	}
	return b.String()
}

// escapedLines is like escaped, but keeps line feeds and tabs.
func escapedLines(text string) string {
	var b strings.Builder
	for {
		at := strings.IndexAny(text, "\n\t")
		if at < 0 {
			return b.String() + escaped(text)
		}
		b.WriteString(escaped(text[:at]) + text[at:at+1])
		text = text[at+1:]
	}
}

// escapedName returns a name or a key in a form that is safe to print, and that spellings reads. A legible name stays
// unchanged even if it has a backslash, because kubectl has to accept it.
func escapedName(name string) string {
	trimmed := strings.TrimRight(name, " ")
	if isLegible(name) && trimmed == name {
		return name
	}
	return escaped(strings.ReplaceAll(trimmed, `\`, `\\`)) + strings.Repeat(`\x20`, len(name)-len(trimmed))
}

// jsonName returns a name or a key for a JSON string, which cannot contain invalid UTF-8.
func jsonName(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	return escapedName(name)
}

// spellings returns what a typed name may stand for: itself, and the name with its escapes replaced.
func spellings(typed string) []string {
	return slices.Compact([]string{typed, unescaped(typed)})
}

// unescaped reverses escapedName. It returns a text without valid escapes unchanged.
func unescaped(typed string) string {
	if !utf8.ValidString(typed) {
		return typed
	}
	name, err := strconv.Unquote(`"` + strings.ReplaceAll(typed, `"`, `\"`) + `"`)
	if err != nil {
		return typed
	}
	return name
}

// printedName returns RESOURCE/NAMESPACE/NAME, as all commands print and accept it.
func printedName(resource, namespace, name string) string {
	return escapedName(output.Joined("/", resource, namespace, name))
}

// pathWords returns the printedName of an object.
func pathWords(p kubeobject.Path) string {
	return printedName(p.Resource.String(), p.Namespace, p.Name)
}
