// Package encryptiontest encrypts values as an API server does, for tests of what reads
// them. It is written from the same sources as pkg/kube/encryption and shares no code with it.
// Nothing is random: a wrong key of aescbc opens one value in 256, the same in each run.
package encryptiontest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"testing"

	"golang.org/x/crypto/nacl/secretbox"
)

// Key is a key with its name.
type Key struct {
	Name   string
	Secret []byte
}

// NewKey makes the key of size bytes, at most 32, that belongs to the name.
func NewKey(name string, size int) Key { return Key{name, digest([]byte(name))[:size]} }

// Other is another key of the same name.
func (k Key) Other() Key { return Key{k.Name, digest(k.Secret)[:len(k.Secret)]} }

// YAML is the key as an element of a configuration's list, on one line.
func (k Key) YAML() string {
	return fmt.Sprintf("{name: %s, secret: %s}", k.Name, base64.StdEncoding.EncodeToString(k.Secret))
}

// Config is the text of a configuration: of resources, "secrets, '*.apps'", and
// providers, one a line.
func Config(resources string, providers ...string) string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n- resources: [%s]\n  providers:\n", resources)
	for _, p := range providers {
		fmt.Fprintf(&b, "  - %s\n", p)
	}
	return b.String()
}

// Provider is the line of a provider with keys, for [Config].
func Provider(name string, keys ...Key) string {
	var list []string
	for _, k := range keys {
		list = append(list, k.YAML())
	}
	return fmt.Sprintf("%s: {keys: %s}", name, "["+join(list)+"]")
}

func join(list []string) string {
	var b bytes.Buffer
	for i, s := range list {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(s)
	}
	return b.String()
}

// Encrypt makes the value of a key in etcd by provider: aescbc, aesgcm, secretbox.
func Encrypt(t testing.TB, provider string, k Key, etcdKey string, object []byte) []byte {
	t.Helper()
	head := []byte("k8s:enc:" + provider + ":v1:" + k.Name + ":")
	nonce := digest(k.Secret, []byte(etcdKey), object)
	switch provider {
	case "secretbox":
		nonce := [24]byte(nonce)
		return secretbox.Seal(append(head, nonce[:]...), object, &nonce, (*[32]byte)(k.Secret))
	case "aesgcm":
		aead, err := cipher.NewGCM(block(t, k))
		if err != nil {
			t.Fatal(err)
		}
		nonce = nonce[:aead.NonceSize()]
		return aead.Seal(append(head, nonce...), nonce, object, []byte(etcdKey))
	case "aescbc":
		iv := nonce[:aes.BlockSize]
		pad := aes.BlockSize - len(object)%aes.BlockSize
		padded := append(bytes.Clone(object), bytes.Repeat([]byte{byte(pad)}, pad)...)
		cipher.NewCBCEncrypter(block(t, k), iv).CryptBlocks(padded, padded)
		return append(append(head, iv...), padded...)
	}
	t.Fatalf("no provider %s", provider)
	return nil
}

func digest(parts ...[]byte) []byte {
	sum := sha256.Sum256(bytes.Join(parts, []byte{0}))
	return sum[:]
}

func block(t testing.TB, k Key) cipher.Block {
	t.Helper()
	b, err := aes.NewCipher(k.Secret)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
