package schema

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// KeyValue is a value of the key bucket. Its slices alias the bytes from which it was parsed.
type KeyValue struct {
	Key     []byte
	Value   []byte
	Create  int64 // revision that created the key
	Mod     int64 // revision of this change
	Version int64 // number of changes since the creation, 1 for the creation itself
	Lease   int64 // lease ID; 0: no lease

	disorder bool // the fields are not in ascending order
}

// ParseKeyValue decodes a mvccpb.KeyValue without copying it. It skips unknown fields, as protobuf requires.
func ParseKeyValue(b []byte) (KeyValue, error) {
	var kv KeyValue
	var last protowire.Number
	err := fields(b, func(num protowire.Number, typ protowire.Type, bytes []byte, n uint64) bool {
		kv.disorder = kv.disorder || num <= last
		last = num
		switch {
		case num == 1 && typ == protowire.BytesType:
			kv.Key = bytes
		case num == 2 && typ == protowire.VarintType:
			kv.Create = int64(n)
		case num == 3 && typ == protowire.VarintType:
			kv.Mod = int64(n)
		case num == 4 && typ == protowire.VarintType:
			kv.Version = int64(n)
		case num == 5 && typ == protowire.BytesType:
			kv.Value = bytes
		case num == 6 && typ == protowire.VarintType:
			kv.Lease = int64(n)
		default:
			return num > 6
		}
		return true
	})
	if err != nil {
		return KeyValue{}, fmt.Errorf("%w: key value: %w", ErrMalformed, err)
	}
	return kv, nil
}

// Canonical reports whether kv, which was parsed from size bytes, is encoded as etcd 3.4 to 3.7 encode it:
// with its fields in order, and no field repeated or unknown.
func (kv KeyValue) Canonical(size int) bool { return !kv.disorder && kv.size() == size }

func (kv KeyValue) size() int {
	size := 0
	for _, b := range [][]byte{kv.Key, kv.Value} {
		if len(b) > 0 {
			size += 1 + protowire.SizeBytes(len(b))
		}
	}
	for _, n := range []int64{kv.Create, kv.Mod, kv.Version, kv.Lease} {
		if n != 0 {
			size += 1 + protowire.SizeVarint(uint64(n))
		}
	}
	return size
}

// fields calls f for every field of a protobuf message, with its content: bytes or a number. f returns false
// if the field has the wrong type.
func fields(b []byte, f func(num protowire.Number, typ protowire.Type, bytes []byte, n uint64) bool) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		if num > protowire.MaxValidNumber {
			return fmt.Errorf("there is no field %d", num)
		}
		b = b[n:]

		var data []byte
		var number uint64
		switch typ {
		case protowire.VarintType:
			number, n = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			data, n = protowire.ConsumeBytes(b)
		default:
			n = protowire.ConsumeFieldValue(num, typ, b)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}

		if !f(num, typ, data, number) {
			return fmt.Errorf("field %d has wire type %d", num, typ)
		}
		b = b[n:]
	}
	return nil
}

// Revision is a key of the key bucket. Main counts transactions, Sub the changes within a transaction, from
// 0.
type Revision struct {
	Main, Sub int64
	Tombstone bool // the change is a delete
}

const (
	revisionLen  = 8 + 1 + 8
	tombstoneLen = revisionLen + 1
	tombstone    = 't'
)

// ParseRevision decodes a revision key: main as 8 bytes big endian, '_', sub likewise, and a 't' at the end
// if the change is a delete. It rejects negative numbers, which some tools have written, because etcd 3.6 and
// later panic on them.
func ParseRevision(k []byte) (Revision, error) {
	if len(k) != revisionLen && len(k) != tombstoneLen {
		return Revision{}, fmt.Errorf("%w: revision key %x has %d bytes, not %d or %d", ErrMalformed, clip(k), len(k), revisionLen, tombstoneLen)
	}

	r := Revision{
		Main:      int64(binary.BigEndian.Uint64(k)),
		Sub:       int64(binary.BigEndian.Uint64(k[9:])),
		Tombstone: len(k) == tombstoneLen,
	}
	switch {
	case k[8] != '_':
		return Revision{}, fmt.Errorf("%w: revision key %x has no '_' between its numbers", ErrMalformed, k)
	case r.Tombstone && k[revisionLen] != tombstone:
		return Revision{}, fmt.Errorf("%w: revision key %x ends in %q, not in 't'", ErrMalformed, k, k[revisionLen])
	case r.Main < 0 || r.Sub < 0:
		return Revision{}, fmt.Errorf("%w: revision key %x is negative (%d_%d)", ErrMalformed, k, r.Main, r.Sub)
	}
	return r, nil
}

// Key encodes r as a key of the key bucket.
func (r Revision) Key() []byte {
	k := make([]byte, revisionLen, tombstoneLen)
	binary.BigEndian.PutUint64(k, uint64(r.Main))
	k[8] = '_'
	binary.BigEndian.PutUint64(k[9:], uint64(r.Sub))
	if r.Tombstone {
		k = append(k, tombstone)
	}
	return k
}

// clip shortens a damaged key for an error message.
func clip(b []byte) []byte { return b[:min(len(b), 32)] }

// KubernetesPrefix is the default prefix of all keys that an API server writes.
const KubernetesPrefix = "/registry/"

// Kubernetes reports whether an API server seems to have written kv. It recognizes the default prefix of the
// key, and with any other --etcd-prefix the format of the value.
func (kv KeyValue) Kubernetes() bool {
	return bytes.HasPrefix(kv.Key, []byte(KubernetesPrefix)) || IsObject(kv.Value)
}

// IsObject reports whether a value begins like an object that an API server has stored: in protobuf, in JSON,
// or encrypted.
func IsObject(value []byte) bool {
	switch {
	case len(value) < 4:
		return false
	case value[0] == 'k':
		return string(value[:4]) == "k8s\x00" || bytes.HasPrefix(value, []byte("k8s:enc:"))
	case value[0] == '{':
		return isTyped(value[1:min(len(value), ObjectHead)])
	}
	return false
}

// MayHoldObjects returns false only if b, a part of a database, contains no Kubernetes object. It takes
// little time compared to hashing b, because it searches for the letter k, which is in the head of every
// object and rare elsewhere. It may miss an object that begins in the last [ObjectHead] bytes.
func MayHoldObjects(b []byte) bool {
	for i := 0; i < len(b); i++ {
		next := bytes.IndexByte(b[i:], 'k')
		if next < 0 {
			return false
		}
		i += next

		rest := b[i:]
		switch {
		case bytes.HasPrefix(rest, []byte("k8s\x00")), bytes.HasPrefix(rest, []byte("k8s:enc:")):
			if i < len(valueTag) || bytes.IndexByte(b[i-len(valueTag):i], valueTag[0]) >= 0 {
				return true
			}
		case bytes.HasPrefix(rest, []byte(`kind"`)):
			if bytes.Contains(b[max(0, i-ObjectHead):min(len(b), i+ObjectHead)], []byte(`"apiVersion"`)) {
				return true
			}
		}
	}
	return false
}

// valueTag has the first byte and the maximum length of the bytes in front of a value in a record: the tag of
// its field, and the length of the value in up to four bytes.
const valueTag = "\x2a...."

// ObjectHead is the number of bytes at the beginning of a value in which IsObject recognizes an object.
const ObjectHead = 512

// isTyped reports whether a JSON object begins with its kind or its apiVersion, and contains the other one.
// API servers write these two fields first.
func isTyped(members []byte) bool {
	kind := []byte(`"kind"`)
	version := []byte(`"apiVersion"`)
	members = bytes.TrimLeft(members, " \t\r\n")
	kindFirst := bytes.HasPrefix(members, kind) && bytes.Contains(members, version)
	versionFirst := bytes.HasPrefix(members, version) && bytes.Contains(members, kind)
	return kindFirst || versionFirst
}

// Record decodes the value that the key bucket has at r. It returns an error if etcd would not have written it there.
func (r Revision) Record(v []byte) (KeyValue, error) {
	kv, err := ParseKeyValue(v)
	switch {
	case err != nil:
	case len(v) == 0 && !r.Tombstone: // a restore raises the revision with such a record
	case len(kv.Key) == 0:
		err = errors.New("the key is empty")
	case !kv.Canonical(len(v)):
		err = errors.New("the value has fields that etcd 3.4 to 3.7 do not write, or write differently")
	case r.Tombstone: // only the key is stored
	case kv.Mod != r.Main:
		err = fmt.Errorf("the value contains revision %d", kv.Mod)
	case kv.Create < 1 || kv.Create > kv.Mod || kv.Version < 1:
		err = fmt.Errorf("version %d of a key created at revision %d is impossible", kv.Version, kv.Create)
	}
	return kv, err
}
