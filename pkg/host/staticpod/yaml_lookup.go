package staticpod

import (
	"encoding/json"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Value is a value at some path in a document. Its zero value does not exist, and neither do values below it.
type Value struct {
	data   any
	exists bool
	path   []any      // keys and indexes from the root
	node   *yaml.Node // for an alias, the alias itself and not its anchor; nil: the position in the text is not known
}

// Root returns the value of the whole document.
func (d *Document) Root() Value { return Value{data: d.data, exists: true, node: d.root} }

// Exists reports whether the document contains the value, even if it is null.
func (v Value) Exists() bool { return v.exists }

// IsNull reports whether the value is null or does not exist.
func (v Value) IsNull() bool { return v.data == nil }

// IsMapping reports whether the value has keys.
func (v Value) IsMapping() bool {
	_, is := v.data.(map[string]any)
	return is
}

// IsSequence reports whether the value is a list.
func (v Value) IsSequence() bool {
	_, is := v.data.([]any)
	return is
}

// Line returns the line of the value, from 1, or 0 if it is not known.
func (v Value) Line() int {
	if v.node == nil {
		return 0
	}
	return v.node.Line
}

// Text returns the value if it is a string.
func (v Value) Text() (string, bool) {
	text, is := v.data.(string)
	return text, is
}

// Int returns the value if it is an integer.
func (v Value) Int() (int64, bool) {
	n, _ := v.data.(json.Number)
	i, err := n.Int64()
	return i, err == nil
}

// Get returns the value at a path of keys.
func (v Value) Get(keys ...string) Value {
	for _, key := range keys {
		mapping, _ := v.data.(map[string]any)
		data, exists := mapping[key]
		if !exists {
			return Value{}
		}
		v = Value{data, true, append(slices.Clip(v.path), key), mappingValue(v.node, key)}
	}
	return v
}

// Keys returns the sorted keys of a mapping.
func (v Value) Keys() []string {
	mapping, _ := v.data.(map[string]any)
	return slices.Sorted(maps.Keys(mapping))
}

// Items returns the values of a sequence.
func (v Value) Items() (items []Value) {
	all, _ := v.data.([]any)
	list := follow(v.node)
	for i, data := range all {
		item := Value{data, true, append(slices.Clip(v.path), i), nil}
		if list != nil && list.Kind == yaml.SequenceNode && len(list.Content) == len(all) {
			item.node = list.Content[i]
		}
		items = append(items, item)
	}
	return items
}

// mappingValue returns the node for a key in a mapping. If there are several, the last one is used, even if it comes
// from a merged mapping.
func mappingValue(n *yaml.Node, key string) (found *yaml.Node) {
	n = follow(n)
	if n == nil || n.Kind != yaml.MappingNode {
		return nil
	}

	for i := 0; i+1 < len(n.Content); i += 2 {
		k := follow(n.Content[i])
		value := n.Content[i+1]
		switch {
		case k.Tag != "!!merge":
			if k.Value == key {
				found = value
			}
		case follow(value).Kind == yaml.SequenceNode:
			for _, merged := range slices.Backward(follow(value).Content) {
				if in := mappingValue(merged, key); in != nil {
					found = in
				}
			}
		default:
			if in := mappingValue(value, key); in != nil {
				found = in
			}
		}
	}
	return found
}

func follow(n *yaml.Node) *yaml.Node {
	if n != nil && n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
