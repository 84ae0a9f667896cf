// Package encryption decrypts values that an API server has encrypted before it stored them in etcd.
//
// It reads the API server's own configuration, --encryption-provider-config, and refuses the same mistakes
// as the API server. Otherwise users would only notice a mistake after the cluster has been stopped. The
// rules are the same as in Kubernetes 1.37:
//
//	types       k8s.io/apiserver/pkg/apis/apiserver/v1/types_encryption.go
//	validation  k8s.io/apiserver/pkg/apis/apiserver/validation/validation_encryption.go
//	selection   k8s.io/apiserver/pkg/server/options/encryptionconfig/config.go
//
// A stored value begins with its provider and the name of its key, unencrypted: "k8s:enc:aescbc:v1:key1:".
// [Parse] returns them. This package recognizes values that were encrypted through a KMS plugin, but only
// the plugin can decrypt them.
//
// Keys are only stored in closures, so that no error and no way of printing shows them (invariant I10).
package encryption

import "errors"

var (
	// ErrConfig is returned if the API server would refuse the configuration.
	ErrConfig = errors.New("invalid encryption configuration")

	// ErrPlugin is returned if only a KMS plugin can decrypt the value. Whether it can is only known where
	// the plugin runs.
	ErrPlugin = errors.New("this program cannot call a KMS plugin")

	// ErrUnreadable is returned if the API server cannot read a value. The error also wraps one of the
	// following reasons.
	ErrUnreadable = errors.New("the API server cannot read it")

	// ErrNotCovered is returned if a value is encrypted, but the configuration does not cover its resource.
	ErrNotCovered = errors.New("the configuration does not cover the resource")
	// ErrNoProvider is returned if the resource does not have the provider that encrypted the value.
	ErrNoProvider = errors.New("the resource has no such provider")
	// ErrNoKey is returned if the provider does not have the key that encrypted the value.
	ErrNoKey = errors.New("there is no key of that name")
	// ErrWrongKey is returned if the key with the right name does not decrypt the value. Either the name was
	// given to another key, or the value was copied from another object.
	ErrWrongKey = errors.New("authentication failed, it was encrypted with another key of that name")
	// ErrDamaged is returned if a value is truncated, so that no key can decrypt it.
	ErrDamaged = errors.New("the value is truncated")
	// ErrPlain is returned if a value is not encrypted, but the providers of its resource do not include
	// identity.
	ErrPlain = errors.New(`it is not encrypted, and the providers of the resource do not include "identity"`)
)
