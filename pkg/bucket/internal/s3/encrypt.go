package s3

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// header returns the encryption headers for requests to endpoint.
func header(e store.Encryption, endpoint *url.URL) (encrypt.ServerSide, error) {
	switch {
	case e.CustomerKey != nil && e.Kind != "":
		return nil, fmt.Errorf("%w: the object storage encrypts either with a key of its own or with yours: leave out one", store.ErrSetting)
	case e.CustomerKey != nil && endpoint.Scheme != "https":
		return nil, hint.New(fmt.Errorf("%w: your key would be sent to %s unencrypted", store.ErrSetting, endpoint.Host), "give an endpoint that begins with https")
	case e.CustomerKey != nil:
		key, err := ParseCustomerKey(e.CustomerKey)
		if err != nil {
			return nil, err
		}
		return encrypt.NewSSEC(key)
	case e.KeyID != "" && e.Kind != "aws:kms":
		return nil, fmt.Errorf("%w: only aws:kms takes the ID of a key", store.ErrSetting)
	case e.Kind == "aws:kms":
		return encrypt.NewSSEKMS(e.KeyID, nil)
	case e.Kind == "AES256":
		return encrypt.NewSSE(), nil
	case e.Kind == "":
		return nil, nil
	}
	return nil, fmt.Errorf("%w: the object storage can encrypt with AES256 or aws:kms, not with %q", store.ErrSetting, e.Kind)
}

// ParseCustomerKey returns the key in a file that contains its 32 bytes, or their base64 encoding.
func ParseCustomerKey(text []byte) ([]byte, error) {
	if len(text) == customerKeySize {
		return text, nil
	}
	key, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(bounded.DecodeText(text))))
	if err != nil || len(key) != customerKeySize {
		return nil, hint.New(fmt.Errorf("%w: the key must be %d bytes, or their base64 encoding", store.ErrSetting, customerKeySize),
			"for an existing archive, give the key with which it was written. For a new one, store the output of this command in a new file: openssl rand -base64 %d", customerKeySize)
	}
	return key, nil
}

const customerKeySize = 32

func (b *bucket) hasCustomerKey() bool {
	return b.encryption != nil && b.encryption.Type() == encrypt.SSEC
}

// checkEncryption checks with the first written object that the store encrypts: some stores accept the headers and
// ignore them.
func (b *bucket) checkEncryption(ctx context.Context, name string) {
	if b.encryption == nil || b.onUnencrypted == nil || b.encryptionChecked.Swap(true) {
		return
	}
	if plain, _ := b.isPlain(ctx, name); plain { // the write has succeeded, so an error is not returned
		b.onUnencrypted()
	}
}

// isPlain reports whether the store has not encrypted an object.
func (b *bucket) isPlain(ctx context.Context, name string) (bool, error) {
	protection, err := b.ProtectionOf(ctx, name)
	return err == nil && protection == store.Plain, err
}

// Requested implements store.Protector.
func (b *bucket) Requested() store.Protection {
	if b.encryption == nil {
		return store.Plain
	}
	return map[encrypt.Type]store.Protection{encrypt.S3: store.StoreKey, encrypt.KMS: store.KMSKey, encrypt.SSEC: store.CustomerKey}[b.encryption.Type()]
}

// ProtectionOf implements store.Protector.
func (b *bucket) ProtectionOf(ctx context.Context, name string) (store.Protection, error) {
	object, err := b.client.StatObject(ctx, b.name, b.prefix+name, minio.StatObjectOptions{ServerSideEncryption: b.encryption})
	if err != nil {
		return store.Plain, b.explain(ctx, name, err)
	}
	for header := range object.Metadata {
		if strings.HasPrefix(header, encrypt.SseGenericHeader+"-Customer") {
			return store.CustomerKey, nil
		}
	}
	return store.Encryption{Kind: object.Metadata.Get(encrypt.SseGenericHeader)}.Protection(), nil
}

// ProbeEncryption implements store.EncryptionProber.
func (b *bucket) ProbeEncryption(ctx context.Context) error {
	if b.encryption == nil {
		return nil
	}
	b.encryptionChecked.Store(true)

	name := store.ProbeEncrypted + string(b.encryption.Type())
	if err := b.Put(ctx, name, strings.NewReader(name), int64(len(name))); err != nil && !errors.Is(err, store.ErrExists) {
		return err
	}
	plain, err := b.isPlain(ctx, name)
	if !plain {
		return err
	}
	return hint.New(fmt.Errorf("%w: %s ignores the request to encrypt, and the archive has no key of its own", store.ErrSetting, b.url),
		"use an archive with a key. Or enable server-side encryption in the object storage, and delete the object %s", name)
}
