package staticpod

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode"

	"go.yaml.in/yaml/v3"
	kubernetes "sigs.k8s.io/yaml" // the library that Kubernetes uses

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Document is a parsed text.
type Document struct {
	text []byte
	data any        // as Kubernetes reads it: map[string]any, []any, string, bool, json.Number, nil
	root *yaml.Node // positions of the values; nil: not known
}

// maxSize is the maximum size of an object in Kubernetes, in bytes. A larger manifest is refused.
const maxSize = 1 << 20

// ParseDocument parses the first document in text. Like Kubernetes, it ignores all further documents, and takes a
// text that begins with a brace for JSON.
func ParseDocument(text []byte) (*Document, error) {
	if len(text) > maxSize {
		return nil, fmt.Errorf("%w: it has more than %d bytes", ErrSyntax, maxSize)
	}

	d := &Document{text: bytes.Clone(text)}
	var nodes yaml.Node
	if err := yaml.NewDecoder(bytes.NewReader(text)).Decode(&nodes); err == nil && len(nodes.Content) == 1 {
		d.root = nodes.Content[0]
	}
	if bytes.HasPrefix(bytes.TrimLeftFunc(text, unicode.IsSpace), []byte("{")) {
		return d, d.readJSON()
	}

	converted, err := kubernetes.YAMLToJSON(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSyntax, err)
	}
	if err := d.decode(converted); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSyntax, err)
	}
	if d.data == nil {
		return nil, fmt.Errorf("%w: it is empty", ErrSyntax)
	}
	return d, nil
}

// decode sets the data of the document from JSON.
func (d *Document) decode(text []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(&d.data)
}

func (d *Document) readJSON() error {
	if !json.Valid(d.text) || d.decode(d.text) != nil {
		return hint.New(fmt.Errorf("%w: it begins with a brace and is not JSON", ErrSyntax), "correct it, because Kubernetes reads a text that begins with a brace as JSON")
	}
	if key := repeated(d.root); key != "" {
		return hint.New(fmt.Errorf("%w: an object has the key %q twice, and Kubernetes merges the values", ErrSyntax, key), "remove one of them")
	}
	return nil
}

// repeated returns a key that a mapping in n has twice, with a list or mapping as one of its values, or "" if
// there is none. It ignores keys that only have scalar values, because Kubernetes then uses the last one.
func repeated(n *yaml.Node) string {
	if n == nil {
		return ""
	}

	seen := map[string]yaml.Kind{}
	for i, child := range n.Content {
		if key := repeated(child); key != "" {
			return key
		}

		if n.Kind == yaml.MappingNode && i%2 == 1 {
			key := n.Content[i-1].Value
			if before, twice := seen[key]; twice && (before != yaml.ScalarNode || child.Kind != yaml.ScalarNode) {
				return key
			}
			seen[key] = child.Kind
		}
	}
	return ""
}
