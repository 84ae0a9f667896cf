package kubeobject

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	cborserializer "k8s.io/apimachinery/pkg/runtime/serializer/cbor"
	kjson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
)

// Decoder decodes stored values into objects.
type Decoder struct {
	Decrypter Decrypter // nil: an encrypted value returns an [EncryptedError]
}

// Object decodes the value of key, which was last changed at revision mod. The object is as the API server
// returns it to clients, in the version in which it is stored.
func (d Decoder) Object(key string, value []byte, mod int64) (*unstructured.Unstructured, error) {
	return d.object(key, value, mod, false)
}

// Content is like Object, but without managed fields. Decoding them takes half of the time.
func (d Decoder) Content(key string, value []byte, mod int64) (*unstructured.Unstructured, error) {
	return d.object(key, value, mod, true)
}

func (d Decoder) object(key string, value []byte, mod int64, bare bool) (*unstructured.Unstructured, error) {
	plain, err := d.Plain(key, value)
	if err != nil {
		return nil, err
	}

	o, err := decode(plain, bare)
	if err != nil {
		return nil, err
	}

	if o.GetAPIVersion() == "" || o.GetKind() == "" {
		return nil, ErrNoObject
	}
	if _, ok := o.Object["metadata"].(map[string]any); !ok {
		return nil, fmt.Errorf("%w: %s without metadata", ErrNoObject, o.GetKind())
	}

	serveCRD(o)
	o.SetResourceVersion(strconv.FormatInt(mod, 10)) // not stored: the API server, too, sets it to the revision
	return o, nil
}

// Plain returns a value decrypted. It returns values that are not encrypted unchanged.
func (d Decoder) Plain(key string, value []byte) ([]byte, error) {
	stored, encrypted := encryption.Parse(value)
	switch {
	case !encrypted:
		return value, nil
	case d.Decrypter == nil:
		return nil, &EncryptedError{stored}
	}

	plain, err := d.Decrypter.Decrypt(key, value)
	switch {
	case errors.Is(err, ErrEncrypted):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w: decrypt with key %q of %s: %w", ErrDamaged, stored.Key, stored.Provider, err)
	}
	return plain, nil
}

func decode(plain []byte, bare bool) (*unstructured.Unstructured, error) {
	o := &unstructured.Unstructured{}
	switch encodingOf(plain) {
	case asProtobuf:
		return fromProtobuf(plain, bare)
	case asJSON:
		if err := kjson.Unmarshal(plain, &o.Object); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return o, nil
	case asCBOR:
		s := cborserializer.NewSerializer(scheme.Scheme, scheme.Scheme)
		if _, _, err := s.Decode(plain, nil, o); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return o, nil
	}
	return nil, ErrNoObject
}

// fromProtobuf decodes an object of a built-in kind. It converts the object to JSON and back, because that
// gives the same fields as an answer of the API server.
func fromProtobuf(plain []byte, bare bool) (*unstructured.Unstructured, error) {
	typed, gvk, err := scheme.Codecs.UniversalDeserializer().Decode(plain, nil, nil)
	switch {
	case runtime.IsNotRegisteredError(err) && gvk != nil:
		return nil, fmt.Errorf("%w: %s", ErrUnknownKind, gvk)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}

	typed.GetObjectKind().SetGroupVersionKind(*gvk)
	if m, ok := typed.(metav1.Object); ok && bare {
		m.SetManagedFields(nil)
	}
	if s, ok := typed.(*appsv1.StatefulSet); ok {
		for i := range s.Spec.VolumeClaimTemplates {
			s.Spec.VolumeClaimTemplates[i].TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "PersistentVolumeClaim"}
		}
	}

	text, err := kjson.Marshal(typed)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	o := &unstructured.Unstructured{}
	if err := kjson.Unmarshal(text, &o.Object); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return o, nil
}

// Decrypter decrypts values.
type Decrypter interface {
	// Decrypt decrypts value, which includes the prefix k8s:enc:. The encryption is bound to key. If the
	// decryption key is missing, the error is ErrEncrypted. Any other error means that the value is damaged.
	Decrypt(key string, value []byte) ([]byte, error)
}

// encoding is the format in which an object is stored.
type encoding int

const (
	asForeign encoding = iota
	asProtobuf
	asJSON
	asCBOR
)

// IsObject reports whether an unencrypted value begins like an object.
func IsObject(value []byte) bool { return encodingOf(value) != asForeign }

func encodingOf(value []byte) encoding {
	switch {
	case bytes.HasPrefix(value, []byte(protobufPrefix)):
		return asProtobuf
	case bytes.HasPrefix(value, []byte(cborPrefix)):
		return asCBOR
	case bytes.HasPrefix(bytes.TrimLeft(value[:min(len(value), 64)], " \t\r\n"), []byte("{")):
		return asJSON
	}
	return asForeign
}

const (
	protobufPrefix = "k8s\x00"
	cborPrefix     = "\xd9\xd9\xf7" // the tag of self-described CBOR
)

var (
	// ErrNoObject is returned if a value is not a Kubernetes object.
	ErrNoObject = errors.New("not a Kubernetes object")
	// ErrDamaged is returned if a value begins like an object, but cannot be decoded.
	ErrDamaged = errors.New("the object is damaged")
	// ErrUnknownKind is returned if an object is stored as protobuf, and its kind is not compiled into this
	// program.
	ErrUnknownKind = errors.New("the kind of the object is not known to this program")
	// ErrResource is returned if a resource is neither built into Kubernetes nor found in the keyspace.
	ErrResource = reason.New(reason.NoSuchResource, "no such resource")
	// ErrNotFound is returned if an object does not exist.
	ErrNotFound = reason.New(reason.NoSuchObject, "not found")
	// ErrEncrypted matches every [EncryptedError].
	ErrEncrypted = errors.New("the object is encrypted")
)

// EncryptedError is returned if an object is encrypted and the key to decrypt it is missing.
type EncryptedError struct{ encryption.Stored }

func (e *EncryptedError) Error() string {
	text := fmt.Sprintf("%v by %s with key %q", ErrEncrypted, e.Provider, e.Key)
	if e.Is(encryption.ErrPlugin) {
		text += ": " + encryption.ErrPlugin.Error()
	}
	return text
}

// Is reports whether target is ErrEncrypted, or encryption.ErrPlugin for a value that a KMS plugin has encrypted.
func (e *EncryptedError) Is(target error) bool {
	if target == ErrEncrypted {
		return true
	}
	return target == encryption.ErrPlugin && e.Provider == "kms"
}

// IsOfValue reports whether err concerns a single value, and not the whole database.
func IsOfValue(err error) bool {
	for _, e := range []error{ErrNoObject, ErrDamaged, ErrUnknownKind, ErrEncrypted} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// Metadata decodes only the kind and the metadata of the value of key. This takes a fraction of the time,
// and also works for kinds that are not compiled into this program.
func (d Decoder) Metadata(key string, value []byte) (*metav1.PartialObjectMetadata, error) {
	plain, err := d.Plain(key, value)
	if err != nil {
		return nil, err
	}

	m := &metav1.PartialObjectMetadata{}
	switch encodingOf(plain) {
	case asProtobuf:
		err = protobufMetadata(plain[len(protobufPrefix):], m)
	case asJSON:
		err = kjson.Unmarshal(plain, m)
	case asCBOR:
		o, err := decode(plain, false)
		if err != nil {
			return nil, err
		}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, m); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
	default:
		return nil, ErrNoObject
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}

	if m.APIVersion == "" || m.Kind == "" {
		return nil, ErrNoObject
	}
	if m.APIVersion == crdStored && m.Kind == crdKind {
		m.APIVersion = crdServed
	}
	return m, nil
}

// protobufMetadata decodes the kind and the metadata from a runtime.Unknown, whose field 1 is the type and
// field 2 the object. Field 1 of the object is its metadata, for every kind that an API server stores.
func protobufMetadata(b []byte, m *metav1.PartialObjectMetadata) error {
	var raw []byte
	err := eachBytes(b, func(num protowire.Number, v []byte) error {
		switch num {
		case 1:
			var t runtime.TypeMeta
			err := t.Unmarshal(v)
			m.APIVersion = t.APIVersion
			m.Kind = t.Kind
			return err
		case 2:
			raw = v
		}
		return nil
	})
	if err != nil {
		return err
	}

	return eachBytes(raw, func(num protowire.Number, v []byte) error {
		if num == 1 {
			return m.ObjectMeta.Unmarshal(v)
		}
		return nil
	})
}

// eachBytes calls visit for each field of a protobuf message that has the wire type bytes.
func eachBytes(b []byte, visit func(num protowire.Number, v []byte) error) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		if n = protowire.ConsumeFieldValue(num, typ, b); n < 0 {
			return protowire.ParseError(n)
		}

		if typ == protowire.BytesType {
			v, _ := protowire.ConsumeBytes(b)
			if err := visit(num, v); err != nil {
				return err
			}
		}
		b = b[n:]
	}
	return nil
}

// Stub returns an object that contains only the metadata m.
func Stub(m *metav1.PartialObjectMetadata) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: map[string]any{}}
	o.SetAPIVersion(m.APIVersion)
	o.SetKind(m.Kind)
	o.SetName(m.Name)
	o.SetLabels(m.Labels)
	o.SetAnnotations(m.Annotations)
	o.SetOwnerReferences(m.OwnerReferences)
	return o
}
