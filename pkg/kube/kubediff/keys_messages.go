package kubediff

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/klauspost/compress/gzip"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Question describes a snapshot.
type Question struct {
	Prefix   string     // --etcd-prefix
	Revision int64      // of the last change of an object
	Ranges   []KeyRange // the most important ones first
}

// KeyRange is a range of keys.
type KeyRange struct {
	From, End string
	Sum       uint64
}

// Answer describes how etcd differs from the snapshot of a Question.
type Answer struct {
	Compared int           // number of ranges
	Stopped  string        // why the other ranges were not compared
	Differ   map[int][]Key // all keys of the ranges that differ, by their indexes
}

// Key is the key of an object, with the checksum of its value.
type Key struct {
	Key     string                     `json:"k"`
	Sum     uint64                     `json:"s"`
	Essence *unstructured.Unstructured `json:"e,omitempty"`
}

// sum returns the checksum of a key with its value. That of a range is the total for its keys.
func sum(key string, value []byte) uint64 {
	hash := sha256.New()
	fmt.Fprintf(hash, "%d %s", len(key), key)
	hash.Write(value)
	return binary.BigEndian.Uint64(hash.Sum(nil))
}

// isObject reports whether a key is one that API servers serve.
func isObject(key string, p kubeobject.Path) bool {
	return !p.Foreign && !kubeobject.Unserved(p.Resource) && utf8.ValidString(key)
}

// Pack returns the answer compressed.
func (a *Answer) Pack() ([]byte, error) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	err := errors.Join(json.NewEncoder(z).Encode(a), z.Close())
	return packed.Bytes(), err
}

// Unpack reads the result of Pack.
func Unpack(packed []byte) (a Answer, err error) {
	z, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(z, 4*maxAnswer)).Decode(&a)
	}
	if err != nil {
		return a, fmt.Errorf("read the keys that differ: %w", err)
	}
	return a, nil
}
