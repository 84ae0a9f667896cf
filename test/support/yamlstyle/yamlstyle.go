// Package yamlstyle rewrites YAML documents in different styles, as users and tools write them, so that
// tests can compare two readers.
package yamlstyle

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"go.yaml.in/yaml/v3"
	kubernetes "sigs.k8s.io/yaml"
)

// Rewrite returns a document in another style. Usually, the content stays the same. Sometimes, it has a typical
// mistake: a repeated, unknown or missing key, a key without a value, or one with a capital letter.
func Rewrite(t testing.TB, random *rand.Rand, text string) string {
	t.Helper()
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	w := writer{random, map[string]*yaml.Node{}}
	w.node(&document)
	if w.oneIn(3) {
		w.mistake(&document)
	}
	var b bytes.Buffer
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2 + random.IntN(4))
	if err := encoder.Encode(&document); err != nil {
		t.Fatal(err)
	}
	return w.file(b.String())
}

type writer struct {
	*rand.Rand
	anchors map[string]*yaml.Node // by value
}

func (w writer) oneIn(n int) bool { return w.IntN(n) == 0 }

// node changes the style of a node and of all nodes below it.
func (w writer) node(n *yaml.Node) {
	if w.oneIn(20) {
		n.HeadComment = "# a comment: {with} 'signs"
	}
	switch n.Kind {
	case yaml.ScalarNode:
		w.scalar(n)
	case yaml.MappingNode:
		if w.oneIn(4) { // exchange two keys
			i, j := 2*w.IntN(len(n.Content)/2+1), 2*w.IntN(len(n.Content)/2+1)
			if max(i, j) < len(n.Content) {
				n.Content[i], n.Content[j] = n.Content[j], n.Content[i]
				n.Content[i+1], n.Content[j+1] = n.Content[j+1], n.Content[i+1]
			}
		}
		fallthrough
	default:
		if w.oneIn(12) {
			n.Style = yaml.FlowStyle
		}
		for _, child := range n.Content {
			w.node(child)
		}
	}
}

func (w writer) scalar(n *yaml.Node) {
	if n.Tag != "!!str" {
		return
	}
	if first := w.anchors[n.Value]; first != nil && w.oneIn(2) {
		*n = yaml.Node{Kind: yaml.AliasNode, Alias: first, Value: first.Anchor}
		return
	}
	styles := []yaml.Style{yaml.DoubleQuotedStyle, yaml.SingleQuotedStyle, yaml.LiteralStyle, yaml.FoldedStyle, yaml.TaggedStyle}
	if w.oneIn(3) {
		n.Style = styles[w.IntN(len(styles))]
	}
	if w.oneIn(10) && w.anchors[n.Value] == nil {
		n.Anchor = "a" + strings.Repeat("b", len(w.anchors))
		w.anchors[n.Value] = n
	}
}

// mistake adds a mistake to one mapping.
func (w writer) mistake(document *yaml.Node) {
	var all []*yaml.Node
	var find func(n *yaml.Node)
	find = func(n *yaml.Node) {
		if n.Kind == yaml.MappingNode && len(n.Content) > 0 {
			all = append(all, n)
		}
		for _, child := range n.Content {
			find(child)
		}
	}
	find(document)
	if len(all) == 0 {
		return
	}
	n := all[w.IntN(len(all))]
	i := 2 * w.IntN(len(n.Content)/2)
	key, null := *n.Content[i], &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: "null"}
	key.Anchor = ""
	switch w.IntN(5) {
	case 0:
		key.Value = strings.ToUpper(key.Value[:min(1, len(key.Value))]) + key.Value[min(1, len(key.Value)):]
		n.Content[i] = &key
	case 1:
		n.Content = append(n.Content, &key, null)
	case 2:
		key.Value = "unknown"
		n.Content = append(n.Content, &key, null)
	case 3:
		if n.Content[i+1].Anchor == "" {
			n.Content[i+1] = null
		}
	case 4:
		n.Content = slices.Delete(n.Content, i, i+2)
	}
}

// file returns the content of a file with the document. It changes separators, line ends and the encoding.
func (w writer) file(text string) string {
	switch w.IntN(16) {
	case 0:
		text = "---\n" + text
	case 1:
		text = "# a comment\n\n---\n" + text + "---\n"
	case 2:
		text += "\n...\n"
	case 3:
		text += "--- # nothing follows\n"
	case 4:
		text = "%YAML 1.1\n---\n" + text
	case 5:
		text = "\n\n" + text
	case 6, 7:
		if json, err := kubernetes.YAMLToJSON([]byte(text)); err == nil {
			text = string(json)
		}
	}
	switch w.IntN(12) {
	case 0, 1:
		text = strings.ReplaceAll(text, "\n", "\r\n")
	case 2:
		text = "\ufeff" + text
	case 3:
		text = strings.TrimSpace(text)
	case 4:
		text = strings.ReplaceAll(text, ": ", ":\t")
	case 5:
		text = strings.ReplaceAll(text, "\n", " \n")
	case 6:
		var b strings.Builder
		for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
			b.Write([]byte{byte(unit), byte(unit >> 8)})
		}
		text = b.String()
	}
	return text
}
