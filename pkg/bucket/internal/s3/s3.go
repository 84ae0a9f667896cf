package s3

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

type bucket struct {
	url, name, prefix string
	endpoint          *url.URL // of the store
	client            minio.Core
	encryption        encrypt.ServerSide // nil: the bucket's default
	onUnencrypted     func()             // called if the store does not encrypt; may be nil
	limited           bool               // there is a rate limit, so low-priority uploads take long

	conditions        atomic.Int32 // support for conditional writes: unknown, supported or unsupported
	sorting           atomic.Int32 // support for lists that are sorted by name
	encryptionChecked atomic.Bool
	cold              atomic.Pointer[string] // name of an object that a list has shown in cold storage; nil: none
}

func (b *bucket) URL() string { return b.url }

func (b *bucket) Delete(ctx context.Context, name string) error {
	return b.explainFor(ctx, "s3:DeleteObject", name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

const (
	checkKeys         = "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
	allowCustomerKeys = "the bucket has to allow --sse-c-key, which new buckets of Amazon S3 do not: set its BlockedEncryptionTypes to NONE. " +
		"See Server-side encryption in the help topic stores"
)

// regionWord returns the region that a store has named as a word of a command, or a placeholder.
func regionWord(region string) string {
	if regionName.MatchString(region) {
		return region
	}
	return "REGION"
}

// objectURL returns the URL of an object.
func (b *bucket) objectURL(name string) string {
	return strings.TrimSuffix(b.url, "/") + "/" + name
}

// explain adds the URL, the sentinel and a hint to an error of the store.
func (b *bucket) explain(ctx context.Context, name string, err error) error {
	return b.explainFor(ctx, "s3:ListBucket, s3:GetObject and s3:PutObject", name, err)
}

// explainFor is explain for a request that needs other permissions than an archiver usually does.
func (b *bucket) explainFor(ctx context.Context, permissions, name string, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if isColdError(err) {
		return b.explainCold(name, "", err)
	}

	at := b.objectURL(name)
	answer := minio.ToErrorResponse(err)
	switch answer.Code {
	case "NoSuchKey":
		return fmt.Errorf("%w: %s", store.ErrNotFound, at)
	case "NoSuchBucket":
		return hint.New(fmt.Errorf("%w: there is no bucket %s", store.ErrURL, b.name), "check its name; to create it: aws s3 mb s3://%s", b.name)
	case "RequestTimeTooSkewed":
		return hint.New(fmt.Errorf("%s: %w: %w", at, store.ErrDenied, err), "the clock of this machine is wrong, so set it: chronyc makestep")
	}

	why := refusalOf(err)
	message := strings.ToLower(answer.Message)
	switch {
	case why == wrongRegion:
		return hint.New(fmt.Errorf("%w: %s is in another region: %w", store.ErrSetting, b.url, err),
			"if you have set an endpoint, use the endpoint for the bucket's region. Set that region: export AWS_REGION=%s", regionWord(answer.Region))
	case why == full:
		return hint.New(fmt.Errorf("%s: the backup storage is full: %s: %w", at, answer.Code, err), "raise its quota, or delete old data with archive prune")
	case why == locked:
		return hint.New(fmt.Errorf("%s: %w: %w", at, store.ErrDenied, err),
			"a lock protects this object for a period that counts from its upload: wait until it ends, or give a longer --keep")
	case why == denied && b.hasCustomerKey() && strings.Contains(message, "sse-c"):
		return hint.New(fmt.Errorf("%s: %w: %w", at, store.ErrDenied, err), allowCustomerKeys)
	case why == badKeys, strings.Contains(message, "access key"): // stores use different codes for an unknown key
		return hint.New(fmt.Errorf("%s: %w: %w", at, store.ErrDenied, err), checkKeys)
	case strings.Contains(answer.Message, "kms:"):
		return hint.New(fmt.Errorf("%s: %w: %w", at, store.ErrDenied, err), "these credentials need kms:GenerateDataKey and kms:Decrypt for the key that encrypts the bucket")
	case why == invalid && strings.Contains(message, "encryption"):
		return hint.New(fmt.Errorf("%s: %w: %w", at, store.ErrDenied, err), "give the key with which it was encrypted: --sse-c-key FILE")
	}

	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return hint.New(fmt.Errorf("%s: %w", b.url, unknown), "trust the CA that signed the storage server's certificate: export AWS_CA_BUNDLE=FILE")
	}
	if refused := (*url.Error)(nil); errors.As(err, &refused) {
		return hint.New(fmt.Errorf("%s: %w", b.url, refused.Err), "check the network, and AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL")
	}

	if why == denied && b.hasCustomerKey() { // Amazon tells other accounts no reason
		return hint.New(fmt.Errorf("%s: %w: %w", at, store.ErrDenied, err), "these credentials need %s there. If they have that, %s", permissions, allowCustomerKeys)
	}
	if why == denied {
		return hint.New(fmt.Errorf("%s: %w: %w", at, store.ErrDenied, err), "these credentials need %s there", permissions)
	}
	if answer.Code != "" && answer.Code != err.Error() {
		return fmt.Errorf("%s: %s: %w", at, answer.Code, err)
	}
	return fmt.Errorf("%s: %w", at, err)
}
