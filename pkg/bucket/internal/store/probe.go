package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Prober is a bucket that can send, for a small object, the requests that it otherwise only needs for large ones.
type Prober interface {
	// PutInParts is like Put, but always uploads in parts, even if the name exists.
	PutInParts(ctx context.Context, name string, body io.ReaderAt, size int64) error
	// GetFrom reads an object from an offset, as after a broken connection. The caller must close it.
	GetFrom(ctx context.Context, name string, offset int64) (io.ReadCloser, error)
}

// OrderLearner is a bucket that asks the store to begin a list after a name only when it has seen a long sorted list.
type OrderLearner interface {
	// LearnOrder treats the list of a folder like a long one.
	LearnOrder(ctx context.Context, folder string) error
}

// EncryptionProber is a bucket whose store can ignore a request for server-side encryption.
type EncryptionProber interface {
	// ProbeEncryption returns ErrSetting if the store does so. It writes nothing if no encryption is requested.
	ProbeEncryption(ctx context.Context) error
}

// ProbeEncrypted begins the name of the object that ProbeEncryption writes. The kind of encryption follows.
const ProbeEncrypted = probeFolder + "encrypted-"

// The objects of a probe. Their names and content are constant, so that further probes add nothing. They are never
// deleted, because archivers may not delete, and because a store with versions would keep them anyway.
const (
	probeFolder  = "probe/"
	probeWhole   = probeFolder + "1-whole"
	probeParts   = probeFolder + "2-parts"
	probeAbsent  = probeFolder + "absent" // is never created
	probeContent = "This object shows that the store supports the requests of an etcd archive.\nYou can delete it.\n"
)

// errWrongAnswer is returned if a request succeeds with a wrong result.
var errWrongAnswer = errors.New("the answer is wrong")

// probeStep is one kind of request.
type probeStep struct {
	what string
	try  func(context.Context, Bucket) error
}

// Probe sends each kind of request that an archive needs, and returns an error that names the first one that fails.
// With deleting, it also deletes an object that does not exist.
func Probe(ctx context.Context, b Bucket, deleting bool) error {
	steps := []probeStep{
		{"store an object", probePut},
		{"protect an object from being replaced", probeReplace},
		{"read an object", probeGet},
		{"store an object in parts", probePutInParts},
		{"read a part of an object", probeGetFrom},
		{"list objects", probeList},
		{"list the objects after a name", probeListAfter},
	}
	if deleting {
		steps = append(steps, probeStep{"delete an object", probeDelete})
	}

	for _, step := range steps {
		if err := step.try(ctx, b); err != nil {
			return fmt.Errorf("cannot %s: %w", step.what, err)
		}
	}
	return nil
}

// stored returns nil if an upload has succeeded, or if the object already had this content.
func stored(err error) error {
	if errors.Is(err, ErrExists) && !errors.Is(err, ErrDiffers) {
		return nil
	}
	return err
}

func probePut(ctx context.Context, b Bucket) error {
	return stored(b.Put(ctx, probeWhole, strings.NewReader(probeContent), int64(len(probeContent))))
}

func probeReplace(ctx context.Context, b Bucket) error {
	other := strings.ToUpper(probeContent)
	err := b.Put(ctx, probeWhole, strings.NewReader(other), int64(len(other)))
	switch {
	case errors.Is(err, ErrDiffers):
		return nil
	case stored(err) == nil:
		return fmt.Errorf("%w: %s was stored twice", errWrongAnswer, probeWhole)
	default:
		return err
	}
}

func probeGet(ctx context.Context, b Bucket) error { return requireObject(ctx, b, probeWhole) }

func probePutInParts(ctx context.Context, b Bucket) error {
	put := b.Put
	if p, is := b.(Prober); is {
		put = p.PutInParts
	}
	if err := stored(put(ctx, probeParts, strings.NewReader(probeContent), int64(len(probeContent)))); err != nil {
		return err
	}
	return requireObject(ctx, b, probeParts)
}

func probeGetFrom(ctx context.Context, b Bucket) error {
	p, is := b.(Prober)
	if !is {
		return nil
	}
	const offset = 10
	object, err := p.GetFrom(ctx, probeParts, offset)
	if err != nil {
		return err
	}
	return requireContent(object, probeParts, probeContent[offset:])
}

func probeList(ctx context.Context, b Bucket) error {
	if err := requireListed(ctx, b, "", "", probeFolder); err != nil {
		return err
	}
	return requireListed(ctx, b, probeFolder, "", probeWhole)
}

func probeListAfter(ctx context.Context, b Bucket) error {
	if l, is := b.(OrderLearner); is {
		if err := l.LearnOrder(ctx, probeFolder); err != nil {
			return err
		}
	}
	return requireListed(ctx, b, probeFolder, probeWhole, probeParts)
}

// probeDelete deletes no real object, because a retention may protect new objects, but not those that are pruned.
func probeDelete(ctx context.Context, b Bucket) error {
	if err := b.Delete(ctx, probeAbsent); !errors.Is(err, ErrNotFound) {
		return err
	}
	return nil
}

func requireObject(ctx context.Context, b Bucket, name string) error {
	object, err := b.Get(ctx, name)
	if err != nil {
		return err
	}
	return requireContent(object, name, probeContent)
}

// requireContent reads and closes an object, and returns an error unless it has this content.
func requireContent(object io.ReadCloser, name, want string) error {
	defer object.Close()
	got, err := io.ReadAll(io.LimitReader(object, int64(len(want))+1))
	if err == nil && string(got) != want {
		return fmt.Errorf("%w: %s has other content than was stored", errWrongAnswer, name)
	}
	return err
}

// requireListed returns an error unless a list contains a name.
func requireListed(ctx context.Context, b Bucket, folder, after, want string) error {
	var names []string
	for e, err := range b.List(ctx, folder, after) {
		if err != nil {
			return err
		}
		names = append(names, e.Name)
	}
	if !slices.Contains(names, want) {
		return fmt.Errorf("%w: %s is missing", errWrongAnswer, want)
	}
	return nil
}
