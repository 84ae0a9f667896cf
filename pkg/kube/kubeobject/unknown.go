package kubeobject

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// metadataField is the number of an object's metadata in protobuf.
const metadataField = 1

// HasUnknownFields reports whether an entry has fields that Object omits, because the types of this program lack them. That
// only happens with protobuf. It ignores the status, and the metadata, in which old objects have fields that were removed.
func (ix *Index) HasUnknownFields(e Entry) (unknown bool, err error) {
	err = ix.Value(e, func(value []byte) error {
		plain, err := ix.Decoder.Plain(e.Key, value)
		if err != nil || encodingOf(plain) != asProtobuf {
			return err
		}
		if unknown, err = losesFields(plain); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return nil
	})
	return unknown, err
}

// losesFields reports whether a value has fields that are missing after it is decoded and encoded again.
func losesFields(plain []byte) (bool, error) {
	var envelope runtime.Unknown
	if err := envelope.Unmarshal(plain[len(protobufPrefix):]); err != nil {
		return false, err
	}
	typed, _, err := scheme.Codecs.UniversalDeserializer().Decode(plain, nil, nil)
	if err != nil {
		return false, err
	}
	message, ok := typed.(interface{ Marshal() ([]byte, error) })
	if !ok {
		return false, fmt.Errorf("%T is not a protobuf message", typed)
	}
	again, err := message.Marshal()
	if err != nil {
		return false, err
	}

	stored := fieldsIn(envelope.Raw)
	delete(stored, metadataField)
	delete(stored, statusField(typed))
	return stored.exceeds(fieldsIn(again)), nil
}

// statusField returns the number of an object's status in protobuf, or 0 if it has none.
func statusField(typed runtime.Object) protowire.Number {
	field, _ := reflect.TypeOf(typed).Elem().FieldByName("Status")
	_, rest, _ := strings.Cut(field.Tag.Get("protobuf"), ",") // as in bytes,3,opt,name=status
	text, _, _ := strings.Cut(rest, ",")
	number, _ := strconv.ParseInt(text, 10, 32)
	return protowire.Number(number)
}

// wireFields has the values of a protobuf message by the numbers of their fields. A value is nil unless its wire type is bytes.
type wireFields map[protowire.Number][][]byte

// fieldsIn returns the fields of a message, or nil if b is not a message.
func fieldsIn(b []byte) wireFields {
	fields := wireFields{}
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeField(b)
		if n < 0 {
			return nil
		}
		var value []byte
		if kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			value, _ = protowire.ConsumeBytes(b[tag:])
		}
		fields[number] = append(fields[number], value)
		b = b[n:]
	}
	return fields
}

// exceeds reports whether f has a field that known lacks, at any depth. Strings are the same in both, so only messages differ.
func (f wireFields) exceeds(known wireFields) bool {
	for number, values := range f {
		if len(known[number]) < len(values) {
			return true
		}
		for i, value := range values {
			other := known[number][i]
			if !bytes.Equal(value, other) && fieldsIn(value).exceeds(fieldsIn(other)) {
				return true
			}
		}
	}
	return false
}
