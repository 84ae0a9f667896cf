package repair

import (
	"bytes"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protowire"
)

// form classifies a value as a valid or invalid Kubernetes object. One malformed object keeps an API server from
// listing its resource.
type form uint8

const (
	noObject form = iota
	wellFormed
	malformed
)

// zeros is a sector, the smallest unit that a disk loses.
var zeros = [512]byte{}

// formOf checks a value as far as that is possible without the types of Kubernetes.
func formOf(key, value []byte) form {
	resource, isObject := bytes.CutPrefix(key, []byte("/registry/"))
	valid := false
	switch {
	case !isObject || len(value) == 0:
		return noObject
	case bytes.HasPrefix(value, []byte("k8s:enc:")):
		valid = !bytes.Contains(value, zeros[:32])
	case bytes.HasPrefix(value, []byte("k8s\x00")):
		valid = validProtobuf(value[4:], bytes.HasPrefix(resource, []byte("secrets/")) || bytes.HasPrefix(resource, []byte("configmaps/")))
	case value[0] == '{':
		valid = json.Valid(value)
	case value[0] != 0:
		return noObject
	}
	if valid {
		return wellFormed
	}
	return malformed
}

// validProtobuf checks a runtime.Unknown, the object in it, and its metadata. Only binary data can have a sector of zeros.
func validProtobuf(unknown []byte, binary bool) bool {
	const object, metadata = 2, 1
	return allFields(unknown, func(n protowire.Number, raw []byte) bool {
		return n != object || allFields(raw, func(n protowire.Number, field []byte) bool {
			if bytes.Contains(field, zeros[:]) {
				return binary && n != metadata && allFields(field, nil)
			}
			return n != metadata || allFields(field, nil)
		})
	})
}

// allFields reports whether b is a message, and valid accepts its fields of bytes. valid may be nil.
func allFields(b []byte, valid func(protowire.Number, []byte) bool) bool {
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			return false
		}
		if kind == protowire.BytesType && valid != nil {
			_, _, tag := protowire.ConsumeTag(b)
			if field, _ := protowire.ConsumeBytes(b[tag:]); !valid(number, field) {
				return false
			}
		}
		b = b[size:]
	}
	return true
}

// findMalformed marks the malformed objects that are older than the log as garbled. If a tenth of all objects is
// malformed, no API server has written them.
func (r *Remains) findMalformed() {
	var count [malformed + 1]int
	for rec := range r.records() {
		count[rec.form]++
	}
	if 9*count[malformed] >= count[wellFormed] {
		return
	}
	for rec := range r.records() {
		if rec.form == malformed && (len(r.log.anchors) == 0 || rec.main < r.log.anchors[0].revision) {
			rec.garbled = true
		}
	}
}
