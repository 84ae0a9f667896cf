package kubediff

import (
	"reflect"
	"slices"
	"unicode/utf8"
)

const (
	maxPath = 2048 // bytes of a path that FieldPath leaves unchanged
	kept    = 1000 // bytes at each end of a longer path
)

// FieldPath returns the path of a field, with an ellipsis instead of its middle if it is very long.
func FieldPath(path string) string {
	if len(path) <= maxPath {
		return path
	}

	head := kept
	for head > 0 && !utf8.RuneStart(path[head]) {
		head--
	}
	tail := len(path) - kept
	for tail < len(path) && !utf8.RuneStart(path[tail]) {
		tail++
	}
	return path[:head] + "…" + path[tail:]
}

// Comparer compares values. It remembers the maps that differ, so that a walk can compare again at each level. The maps
// must exist and stay unchanged while it is in use.
type Comparer struct {
	differing map[[2]uintptr]bool // by the addresses of two maps
}

// Equal reports whether two values are deeply equal.
func (c *Comparer) Equal(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, isMap := b.(map[string]any)
		return isMap && c.equalMaps(a, b)
	case []any:
		b, isList := b.([]any)
		return isList && slices.EqualFunc(a, b, c.Equal)
	}
	return reflect.DeepEqual(a, b)
}

func (c *Comparer) equalMaps(a, b map[string]any) bool {
	pair := [2]uintptr{reflect.ValueOf(a).Pointer(), reflect.ValueOf(b).Pointer()}
	if len(a) != len(b) || c.differing[pair] {
		return false
	}

	for name, value := range a {
		if other, found := b[name]; !found || !c.Equal(value, other) {
			if c.differing == nil {
				c.differing = map[[2]uintptr]bool{}
			}
			c.differing[pair] = true
			return false
		}
	}
	return true
}
