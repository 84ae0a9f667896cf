package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

var (
	// ErrExists is returned by Put if an object with this name exists. It has the same content, perhaps from
	// an earlier call whose response was lost, unless the error is also ErrDiffers.
	ErrExists = errors.New("the object exists")
	// ErrDiffers is returned by Put, together with ErrExists, if the existing object has other content.
	ErrDiffers = errors.New("with other content")
	// ErrNotFound is returned if an object does not exist.
	ErrNotFound = errors.New("no such object")
	// ErrGone is returned by Put if the object that was last stored or read has disappeared, because another
	// file system was mounted over the directory, or its file system was unmounted. Put returns it until
	// the root has been listed, because the caller must first find out what the directory contains now.
	ErrGone = errors.New("an object that was stored here before has disappeared")
	// ErrDenied is returned if the store refuses a request because a permission is missing.
	ErrDenied = reason.New(reason.StoreDenied, "the store refuses")
	// ErrURL is returned if a URL does not name a bucket or directory.
	ErrURL = reason.New(reason.StoreURL, "not a place for an archive")
	// ErrSetting is returned if a setting of the store is invalid or not supported.
	ErrSetting = reason.New(reason.StoreSetting, "settings of the store")
)

// IdleConnections is how many connections to a store stay open. With fewer than there are requests at the same time,
// most requests would wait for a TLS handshake.
const IdleConnections = 64

// Bucket holds objects.
type Bucket interface {
	// URL returns the URL or path with which the bucket was opened.
	URL() string
	// Put stores the size bytes of body as name. It returns after the store has confirmed that it received
	// all of them unchanged. If the name exists, Put returns ErrExists and changes nothing. After ErrDenied,
	// ErrURL and ErrGone nothing was stored. After any other error it is unknown whether the object was
	// stored: the same call again finds out.
	//
	// If several callers store different content under the same name simultaneously, one of them succeeds.
	// Stores without conditional writes, such as Backblaze's, only provide this if no call takes more than
	// three times as long as another, and each call takes a second longer.
	Put(ctx context.Context, name string, body io.ReaderAt, size int64) error
	// Get reads an object. The caller must close it.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects and folders directly in folder, sorted by name. folder is "" or ends in a
	// slash. If after is not empty, only names after it are returned. A folder may be empty: SeaweedFS and MinIO
	// keep listing it after its objects were deleted.
	List(ctx context.Context, folder, after string) iter.Seq2[Entry, error]
	// Delete removes an object. It returns no error if the object does not exist.
	Delete(ctx context.Context, name string) error
}

// Entry is an object or a folder.
type Entry struct {
	Name string // relative to the root of the bucket; the name of a folder ends in a slash
	Size int64  // in bytes; 0 for a folder

	Written time.Time // when it was stored, by the clock of the store; zero for a folder
}

// Folder reports whether e is a folder.
func (e Entry) Folder() bool { return strings.HasSuffix(e.Name, "/") }

// Driver opens the buckets of one kind of store.
type Driver struct {
	Scheme string // with which its URLs begin, such as "s3://"
	Form   string // of its URLs, such as "s3://BUCKET/PREFIX"

	Always Protection // the encryption that every object has, without a request

	// Suggest returns an error with the right URL if other programs use this one for such a store, and else nil. It
	// may be nil.
	Suggest func(url string) error

	Open func(ctx context.Context, url string, o Options) (Bucket, error)
	// Check reports errors in a URL and its options. It uses neither the network nor the credentials.
	Check func(url string, o Options) error

	// Settings returns the environment variables with which another machine finds the same store. They contain no
	// secrets.
	Settings func(getenv func(string) string) (map[string]string, error)
	Identity func(ctx context.Context, getenv func(string) string) (Identity, error)

	Variables []string     // environment variables that contain secrets
	Files     []SecretFile // environment variables with the path of a file that another machine needs
	Names
}

// Names are the environment variables of a store, by their purpose.
type Names struct {
	Prefix     string   // of all of them
	Endpoint   []string // the settings that identify a store
	Shared     []string // the other settings that all its users need
	Elsewhere  []string // beginnings of those with which the user selects a store
	Login      []string // each one selects credentials
	Selectors  []string // select an identity, but are not among Driver.Variables
	AccountKey string   // variable for a key with all rights, or ""; the rights of other credentials are unknown
	Usual      string   // the credentials to suggest; %[1]s is a prefix
}

// SecretFile is a file that an environment variable names.
type SecretFile struct {
	Variable string
	Name     string // of the file on another machine
	Optional bool   // the variable may name a file that does not exist
}

// Identity is what another machine needs to have the same identity in a store, and to trust it.
type Identity struct {
	Variables map[string]string // environment variables
	Files     map[string][]byte // contents of files, by their SecretFile.Name
	Temporary bool              // the credentials expire
	Session   bool              // they belong to a session, so they expire within hours
	// Own is true if the credentials come from this machine or pod, and so cannot be handed over. Another machine
	// may have credentials of its own.
	Own bool
}

// Options configure the connection to a store.
type Options struct {
	// Getenv is usually os.Getenv. With it, the settings that are not given here are looked up where the
	// commands aws and az find them: in environment variables, in their files, and from the machine or pod. Without
	// it, only access keys for S3 are looked up.
	Getenv func(string) string

	Endpoint string // URL; default: the configured endpoint, or else Amazon S3
	Region   string // default: the configured region, or else the store is asked
	CAFile   string // PEM file with CA certificates to trust in addition to the system's

	Encryption  Encryption
	Unencrypted func() // called once if the store ignores Encryption; nil: this is not checked
	UploadLimit int64  // bytes per second, for which only uploads marked as Unhurried are slowed down; 0: no limit

	// Only used without Getenv:
	AskRole  bool   // if there are no access keys, use the role of the machine or pod
	RoleFrom string // URL of the service that issues the role's credentials; default: Amazon's, or the one in the pod's environment
}

// Encryption configures how the store encrypts objects. This is independent of the encryption of the archive.
type Encryption struct {
	Kind        string // "AES256": with the store's keys; "aws:kms": with a key of its key service; "": the bucket's default
	KeyID       string // ID of the key for "aws:kms"; "": the service's default key for S3
	CustomerKey []byte // alternative to Kind: 32 bytes, sent with each request, which the store does not keep
}

// Visit yields the entries sorted by name.
func Visit(ctx context.Context, entries []Entry, yield func(Entry, error) bool) {
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range entries {
		if !yield(e, ctx.Err()) {
			return
		}
	}
}

// ErrExistsDiffers is ErrExists together with ErrDiffers.
var ErrExistsDiffers = fmt.Errorf("%w, %w", ErrExists, ErrDiffers)

// Compare always returns an error: ErrExists, together with ErrDiffers if the existing object does not have the
// content of body.
func Compare(existing io.Reader, body io.ReaderAt, size int64) error {
	got := sha256.New()
	want := sha256.New()
	if _, err := io.Copy(want, io.NewSectionReader(body, 0, size)); err != nil {
		return err
	}
	if _, err := io.Copy(got, existing); err != nil {
		return err
	}
	if !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		return ErrExistsDiffers
	}
	return ErrExists
}

// Sweep counts the uploads that began before a time and were never finished. They use space, although List does
// not return them. If remove is set, Sweep deletes them.
func Sweep(ctx context.Context, b Bucket, before time.Time, remove bool) (n int, err error) {
	s, ok := b.(Sweeper)
	if !ok {
		return 0, nil
	}

	for u, err := range s.Unfinished(ctx) {
		if err != nil {
			return n, err
		}
		if !u.Begun.Before(before) {
			continue
		}

		if remove {
			if err := s.Discard(ctx, u); err != nil {
				return n, err
			}
		}
		n++
	}
	return n, nil
}

// Sweeper is a bucket in which unfinished uploads use space.
type Sweeper interface {
	Unfinished(ctx context.Context) iter.Seq2[Unfinished, error]
	Discard(ctx context.Context, u Unfinished) error
}

// Unfinished is an upload that was not finished.
type Unfinished struct {
	Name, ID string // a store may need the ID to identify the upload
	Begun    time.Time
}
