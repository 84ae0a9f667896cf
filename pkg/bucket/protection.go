package bucket

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// Protection is a kind of server-side encryption. A higher value protects better, and the zero value not at all.
type Protection = store.Protection

// ErrLessProtected is returned if a copy would have a weaker encryption than its source.
var ErrLessProtected = errors.New("less protected")

// CopyProtection describes the server-side encryption on both sides of a copy, for data that has no other encryption.
type CopyProtection struct {
	Source    Protection
	To        string     // URL of the copy
	Chosen    bool       // the user has chosen the encryption of the copy, or none
	ByDefault Protection // the default of the copy's bucket; zero: none, or not known
}

// Check returns ErrLessProtected if the copy would be less protected than its source, unless the user has chosen that.
func (c CopyProtection) Check() error {
	driver, _ := driverOf(c.To)
	has := max(c.ByDefault, driver.Always)
	if c.Chosen || has >= c.Source {
		return nil
	}
	return fmt.Errorf("the copy %s would be %w than its source: the archive has no key of its own, so only %s encrypts its data, and the copy would have %s",
		c.To, ErrLessProtected, c.Source, has)
}

// CheckCopy is [CopyProtection.Check] for an open bucket. With accepted, the user has chosen a copy without encryption.
// CheckCopy also returns the errors of ProbeEncryption, and may leave a small object in the folder probe/.
func CheckCopy(ctx context.Context, source Protection, to Bucket, accepted bool) error {
	protector, protects := to.(store.Protector)
	c := CopyProtection{Source: source, To: to.URL(), Chosen: accepted || protects && protector.Requested() != store.Plain}
	if c.Chosen {
		return ProbeEncryption(ctx, to)
	}

	if protects && source != store.Plain && source != store.CustomerKey { // no bucket has a customer's key as its default
		err := to.Put(ctx, store.ProbeDefault, strings.NewReader(store.ProbeDefault), int64(len(store.ProbeDefault)))
		if err == nil || errors.Is(err, ErrExists) {
			c.ByDefault, err = protector.ProtectionOf(ctx, store.ProbeDefault)
		}
		if err != nil {
			return fmt.Errorf("read its default encryption: %w", err)
		}
	}
	return c.Check()
}

// ProtectionOf returns the encryption of the data in a bucket, of which name is a recent object. AES256 only counts if a
// writer has requested it, because many stores apply it to all objects.
func ProtectionOf(ctx context.Context, b Bucket, name string) (Protection, error) {
	protector, protects := b.(store.Protector)
	if !protects {
		return store.Plain, nil
	}
	if protector.Requested() == store.CustomerKey {
		return store.CustomerKey, nil
	}

	found, err := protector.ProtectionOf(ctx, name)
	if errors.Is(err, ErrNotFound) { // the object is read from an earlier version
		found, err = protector.ProtectionOf(ctx, store.ProbeKMSKey)
	}
	if errors.Is(err, ErrNotFound) || found == store.StoreKey {
		found, err = protector.ProtectionOf(ctx, store.ProbeStoreKey)
	}
	if errors.Is(err, ErrNotFound) {
		return store.Plain, nil
	}
	return found, err
}
