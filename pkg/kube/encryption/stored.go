package encryption

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"strings"

	"golang.org/x/crypto/nacl/secretbox"
	"google.golang.org/protobuf/encoding/protowire"
)

// The prefixes of encrypted values: of all (identity.go of k8s.io/apiserver), and of each provider
// (encryptionconfig/config.go there). The name of the key or of the KMS plugin follows, and a colon.
const (
	encrypted       = "k8s:enc:"
	prefixAESCBC    = "k8s:enc:aescbc:v1:"
	prefixAESGCM    = "k8s:enc:aesgcm:v1:"
	prefixSecretbox = "k8s:enc:secretbox:v1:"
	prefixKMSv1     = "k8s:enc:kms:v1:"
	prefixKMSv2     = "k8s:enc:kms:v2:"
)

// Stored describes how a value is encrypted. This information is stored unencrypted.
type Stored struct {
	Provider string `json:"provider"`        // "aescbc", "aesgcm", "secretbox", "kms"
	Version  string `json:"version"`         // "v1", "v2"
	Key      string `json:"key"`             // name of the key, or of the KMS plugin
	KeyID    string `json:"keyID,omitempty"` // ID of the key in the KMS, only for kms v2
}

// maxName limits the length of names at the beginning of a value, in bytes. Real ones are far shorter. A longer name
// of a provider or key is not read.
const maxName = 1 << 10

// Parse returns how a stored value is encrypted, or false if it is not encrypted. Fields that it cannot read
// are "". If no colon follows the prefix, the provider is the rest of the value.
func Parse(value []byte) (Stored, bool) {
	rest, found := bytes.CutPrefix(value, []byte(encrypted))
	if !found {
		return Stored{}, false
	}

	var s Stored
	for _, field := range []*string{&s.Provider, &s.Version, &s.Key} {
		name, _, found := bytes.Cut(rest[:min(len(rest), maxName)], []byte{':'})
		if !found {
			if field == &s.Provider && len(rest) <= maxName {
				s.Provider = string(rest)
			}
			return s, true
		}
		*field = string(name)
		rest = rest[len(name)+1:]
	}

	if s.Provider == "kms" && s.Version == "v2" {
		s.KeyID = keyID(rest)
	}
	return s, true
}

// Name returns the provider as text for the user: "aescbc", "kms v2".
func (s Stored) Name() string {
	if s.Version == "v1" && s.Provider != "kms" {
		return s.Provider
	}
	return strings.TrimSpace(s.Provider + " " + s.Version)
}

func (s Stored) String() string {
	if s.Provider == "kms" {
		return fmt.Sprintf("%s, plugin %q", s.Name(), s.Key)
	}
	return fmt.Sprintf("%s, key %q", s.Name(), s.Key)
}

// keyID returns field 2 of an EncryptedObject (envelope/kmsv2/v2/api.proto of k8s.io/apiserver), or "".
func keyID(b []byte) string {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return ""
		}
		b = b[n:]

		if num == 2 && typ == protowire.BytesType {
			id, n := protowire.ConsumeBytes(b)
			if n < 0 || len(id) > maxName {
				return ""
			}
			return string(id)
		}

		if n = protowire.ConsumeFieldValue(num, typ, b); n < 0 {
			return ""
		}
		b = b[n:]
	}
	return ""
}

// opener decrypts the part of a value that follows the name of its key. It is a closure, so that the key
// cannot be printed.
type opener func(etcdKey, data []byte) ([]byte, error)

// cbc decrypts values of aescbc: an IV of 16 bytes, then blocks with PKCS #7 padding
// (k8s.io/apiserver/pkg/storage/value/encrypt/aes/aes.go). aescbc does not authenticate values, so that a
// wrong key decrypts one value in 250 to random bytes without an error.
func cbc(block cipher.Block) opener {
	return func(_, data []byte) ([]byte, error) {
		if len(data) < 2*aes.BlockSize || len(data)%aes.BlockSize != 0 {
			return nil, fmt.Errorf("%w: it has %d bytes, not an IV and blocks of %d", ErrDamaged, len(data), aes.BlockSize)
		}
		out := bytes.Clone(data[aes.BlockSize:])
		cipher.NewCBCDecrypter(block, data[:aes.BlockSize]).CryptBlocks(out, out)
		return unpad(out)
	}
}

// unpad removes the padding. The last byte is its length, and all its bytes must have this value. Like the
// API server, unpad accepts a padding that is longer than a block.
func unpad(b []byte) ([]byte, error) {
	last := b[len(b)-1]
	size := len(b) - int(last)
	if last == 0 || size < 0 {
		return nil, ErrWrongKey
	}
	for _, c := range b[size:] {
		if c != last {
			return nil, ErrWrongKey
		}
	}
	return b[:size], nil
}

// gcm decrypts values of aesgcm: a nonce of 12 bytes, then the encrypted data (aes.go, as for cbc). The
// object's key in etcd, with --etcd-prefix, is authenticated too (etcd3/store.go of k8s.io/apiserver).
func gcm(block cipher.Block) (opener, error) {
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}

	nonce := aead.NonceSize()
	return func(etcdKey, data []byte) ([]byte, error) {
		if len(data) < nonce+aead.Overhead() {
			return nil, fmt.Errorf("%w: it has %d bytes, a nonce and a tag have %d", ErrDamaged, len(data), nonce+aead.Overhead())
		}
		out, err := aead.Open(nil, data[:nonce], data[nonce:], etcdKey)
		if err != nil {
			return nil, ErrWrongKey
		}
		return out, nil
	}, nil
}

// box decrypts values of secretbox: a nonce of 24 bytes, then a NaCl box
// (k8s.io/apiserver/pkg/storage/value/encrypt/secretbox/secretbox.go).
func box(key [32]byte) opener {
	return func(_, data []byte) ([]byte, error) {
		var nonce [24]byte
		if len(data) < len(nonce)+secretbox.Overhead {
			return nil, fmt.Errorf("%w: it has %d bytes, a nonce and a tag have %d", ErrDamaged, len(data), len(nonce)+secretbox.Overhead)
		}
		copy(nonce[:], data)
		out, ok := secretbox.Open(nil, data[len(nonce):], &nonce, &key)
		if !ok {
			return nil, ErrWrongKey
		}
		return out, nil
	}
}
