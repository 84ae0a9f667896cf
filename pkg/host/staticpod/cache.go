package staticpod

import (
	"bytes"
	"sync"
)

// Cache avoids parsing a manifest again whose text has not changed. The files are still read each time, so a Cache never
// returns outdated manifests. It can be used concurrently. The zero value is empty.
type Cache struct {
	mutex     sync.Mutex
	documents map[string]*Document // by path; manifests share them, and do not change them
}

// parse is like Parse, for the current text of the file at path.
func (c *Cache) parse(path string, text []byte) (*Manifest, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if doc := c.documents[path]; doc != nil && bytes.Equal(doc.text, text) {
		return manifestOf(doc)
	}

	m, err := Parse(text)
	if err != nil {
		return nil, err
	}
	if c.documents == nil {
		c.documents = map[string]*Document{}
	}
	c.documents[path] = m.doc
	return m, nil
}
