package store

import "context"

// Protection is a kind of server-side encryption. A higher value protects better.
type Protection int

// The kinds of server-side encryption.
const (
	Plain       Protection = iota
	StoreKey               // AES256: the store decrypts for every reader
	KMSKey                 // aws:kms: readers also need the permission to use the key
	CustomerKey            // SSE-C: readers need the key
)

// String returns the name of the encryption.
func (p Protection) String() string {
	return [...]string{Plain: "no encryption", StoreKey: "AES256", KMSKey: "aws:kms", CustomerKey: "SSE-C"}[p]
}

// Protection returns what the settings request.
func (e Encryption) Protection() Protection {
	switch {
	case e.CustomerKey != nil:
		return CustomerKey
	case e.Kind == "":
		return Plain
	case e.Kind == StoreKey.String():
		return StoreKey
	}
	return KMSKey // also aws:kms:dsse, which a bucket can have as its default
}

// Protector is a bucket whose objects can have different kinds of server-side encryption.
type Protector interface {
	// Requested returns the encryption with which the bucket was opened.
	Requested() Protection
	// ProtectionOf returns the encryption of an object.
	ProtectionOf(ctx context.Context, name string) (Protection, error)
}

// The objects that show how a bucket encrypts.
const (
	ProbeStoreKey = ProbeEncrypted + "S3"      // exists if a writer of an archive without a key has requested AES256
	ProbeKMSKey   = ProbeEncrypted + "KMS"     // the same for aws:kms
	ProbeDefault  = ProbeEncrypted + "default" // is stored without a request for encryption
)
