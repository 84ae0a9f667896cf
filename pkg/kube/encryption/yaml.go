package encryption

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// value is a node of the configuration with its path, such as "resources[0].providers". Errors do not quote
// its text, because it may be a key in the wrong place (invariant I10).
type value struct {
	path string
	node *yaml.Node // nil: the field is missing
	left *int       // how many list elements may still be read
}

// maxElements limits the number of list elements. Real configurations have far fewer, but a short text can
// expand to more if its aliases contain aliases. Such a configuration is refused.
const maxElements = 100_000

// object is a node that has fields.
type object struct {
	value
	fields map[string]*yaml.Node
}

var errorLine = regexp.MustCompile(`line \d+`)

// parseYAML parses YAML or JSON. Of the parser's errors it returns only the line number, because they may
// quote a key.
func parseYAML(text []byte) (value, error) {
	if len(strings.TrimSpace(string(text))) == 0 {
		return value{}, fmt.Errorf("%w: it is empty", ErrConfig)
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		where := errorLine.FindString(err.Error())
		return value{}, fmt.Errorf("%w: it is not valid YAML%s", ErrConfig, prefixed(", see ", where))
	}
	if len(doc.Content) != 1 {
		return value{}, fmt.Errorf("%w: it is empty", ErrConfig)
	}
	left := maxElements
	return value{node: doc.Content[0], left: &left}, nil
}

func prefixed(prefix, s string) string {
	if s == "" {
		return ""
	}
	return prefix + s
}

func (v value) bad(format string, args ...any) error {
	where := orDefault(v.path, "the file")
	if v.node != nil {
		where = fmt.Sprintf("line %d, %s", v.node.Line, where)
	}
	return fmt.Errorf("%w: %s: %s", ErrConfig, where, fmt.Sprintf(format, args...))
}

// resolved replaces an alias by its target. An alias that contains itself cannot cause an endless loop,
// because only known fields are followed.
func (v value) resolved() value {
	for v.node != nil && v.node.Kind == yaml.AliasNode {
		v.node = v.node.Alias
	}
	return v
}

// absent reports whether the node is missing or null. The API server treats both alike.
func (v value) absent() bool {
	n := v.resolved().node
	if n == nil {
		return true
	}
	return n.Kind == yaml.ScalarNode && n.Tag == "!!null"
}

// object returns the fields of an object. It refuses fields that are not in known.
func (v value) object(known ...string) (object, error) {
	v = v.resolved()
	if v.node == nil || v.node.Kind != yaml.MappingNode {
		return object{}, v.bad("an object is expected here")
	}

	o := object{v, map[string]*yaml.Node{}}
	for i := 0; i+1 < len(v.node.Content); i += 2 {
		key := v.node.Content[i]
		if !slices.Contains(known, key.Value) {
			return object{}, value{v.path, key, v.left}.bad("unknown field%s; known fields: %s", shown(key.Value), orNone(known))
		}
		if _, twice := o.fields[key.Value]; twice {
			return object{}, value{v.path, key, v.left}.bad("field %s is given twice", key.Value)
		}
		o.fields[key.Value] = v.node.Content[i+1]
	}
	return o, nil
}

// shown returns the name of an unknown field for an error, or "" if the name might be a key.
func shown(field string) string {
	if len(field) > 16 || strings.Trim(field, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ") != "" {
		return ""
	}
	return " " + field
}

func orNone(words []string) string {
	if len(words) == 0 {
		return "none"
	}
	return strings.Join(words, ", ")
}

func (o object) at(field string) value {
	path := field
	if o.path != "" {
		path = o.path + "." + field
	}
	return value{path, o.fields[field], o.left}
}

// present returns the names of the fields that have a value.
func (o object) present() (names []string) {
	for name := range o.fields {
		if !o.at(name).absent() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// list returns the elements of a field. At least one is required.
func (o object) list(field string) (items []value, err error) {
	v := o.at(field).resolved()
	emptyList := v.node != nil && v.node.Kind == yaml.SequenceNode && len(v.node.Content) == 0
	if v.absent() || emptyList {
		return nil, value{v.path, o.node, v.left}.bad("at least one is required")
	}
	if v.node.Kind != yaml.SequenceNode {
		return nil, v.bad("a list is expected here")
	}

	*v.left -= len(v.node.Content)
	if *v.left < 0 {
		return nil, v.bad("all lists together have more than %d elements", maxElements)
	}

	for i, n := range v.node.Content {
		items = append(items, value{fmt.Sprintf("%s[%d]", v.path, i), n, v.left})
	}
	return items, nil
}

// text returns a string field, or "" if it is missing.
func (o object) text(field string) (string, error) {
	if o.at(field).absent() {
		return "", nil
	}
	return o.at(field).text()
}

func (o object) required(field string) (string, error) {
	s, err := o.text(field)
	if err == nil && s == "" {
		err = value{o.at(field).path, o.node, o.left}.bad("it is required")
	}
	return s, err
}

// text returns a string. It refuses values that the API server does not parse as a string, such as an
// unquoted on.
func (v value) text() (string, error) {
	v = v.resolved()
	if v.node == nil || v.node.Kind != yaml.ScalarNode {
		return "", v.bad("a string is expected here")
	}
	if v.node.Tag == "!!null" {
		return "", nil
	}
	otherType := v.node.Tag != "!!str" && v.node.Tag != "!!timestamp"
	unquotedBoolean := v.node.Style == 0 && slices.Contains(booleans(), strings.ToLower(v.node.Value))
	if otherType || unquotedBoolean {
		return "", v.bad("a string is expected here, write it in quotes")
	}
	return v.node.Value, nil
}

// booleans returns the words that are booleans for the API server, which reads YAML 1.1, but strings for
// yaml.v3.
func booleans() []string { return []string{"y", "n", "yes", "no", "on", "off"} }

func orDefault(s, otherwise string) string {
	if s == "" {
		return otherwise
	}
	return s
}
