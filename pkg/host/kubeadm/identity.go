package kubeadm

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// AuthorityDigests returns the SHA-256 digests of the public keys in a file of CA certificates. A renewed CA
// certificate has the same key. While a CA is being replaced, the file contains the old and the new
// certificate.
func AuthorityDigests(certificates []byte) (digests []string) {
	for {
		var block *pem.Block
		if block, certificates = pem.Decode(certificates); block == nil {
			slices.Sort(digests)
			return slices.Compact(digests)
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
			digests = append(digests, hex.EncodeToString(sum[:]))
		}
	}
}

// PublishedDigests returns the AuthorityDigests in the ConfigMap kube-root-ca.crt, from the value that an API server has stored in etcd.
// It returns none if the value is encrypted.
func PublishedDigests(value []byte) []string {
	if stored, is := bytes.CutPrefix(value, []byte("k8s\x00")); is {
		const raw, data, text = 2, 2, 2 // field numbers in runtime.Unknown, in ConfigMap, and in its only entry
		return AuthorityDigests(field(field(field(stored, raw), data), text))
	}
	var config struct{ Data map[string]string }
	_ = json.Unmarshal(value, &config) // if it is encrypted, Data stays empty
	return AuthorityDigests([]byte(config.Data["ca.crt"]))
}

// StoredUID returns the UID of an object from the value that an API server has stored in etcd. It returns "" if
// the value is encrypted.
func StoredUID(value []byte) string {
	if stored, is := bytes.CutPrefix(value, []byte("k8s\x00")); is {
		const raw, metadata, uid = 2, 1, 5 // field numbers in runtime.Unknown, in any object, and in ObjectMeta
		return string(field(field(field(stored, raw), metadata), uid))
	}
	var object struct{ Metadata struct{ UID string } }
	_ = json.Unmarshal(value, &object) // if it is encrypted, the UID stays empty
	return object.Metadata.UID
}

// field returns the first field with this number in a protobuf message, or nil if there is none.
func field(message []byte, number protowire.Number) []byte {
	for len(message) > 0 {
		n, kind, size := protowire.ConsumeTag(message)
		if size < 0 {
			return nil
		}
		message = message[size:]
		if size = protowire.ConsumeFieldValue(n, kind, message); size < 0 {
			return nil
		}

		if n == number && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message)
			return value
		}
		message = message[size:]
	}
	return nil
}
