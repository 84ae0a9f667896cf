package node

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// StoresEncrypted reports whether the node's data is known to have an encrypted value whose key contains part.
func (f *Facts) StoresEncrypted(ctx context.Context, part string) bool {
	return f.stores(ctx, func(key, value []byte) bool {
		_, isEncrypted := encryption.Parse(value)
		return isEncrypted && bytes.Contains(key, []byte(part))
	})
}

// undecrypted matches the key of an object that the API server cannot read.
var undecrypted = regexp.MustCompile(`(?:unable to transform key \W*?|corrupt object, Code: \d+, Key: )(/[^"\\,]+)`)

// storedWith returns the value of Failure.StoredWith for the log of the API server, or "" if it is not known.
func (f *Facts) storedWith(ctx context.Context, log []string) (provider string) {
	match := undecrypted.FindStringSubmatch(strings.Join(log, "\n"))
	if match == nil {
		return ""
	}

	f.stores(ctx, func(key, value []byte) bool {
		if !bytes.HasSuffix(key, []byte(match[1])) {
			return false
		}

		provider = symptom.Unencrypted
		if stored, isEncrypted := encryption.Parse(value); isEncrypted {
			provider = stored.String()
		}
		return true
	})
	return provider
}

// stores reports whether the node's data is known to have a current value that matches.
func (f *Facts) stores(ctx context.Context, matches func(key, value []byte) bool) (found bool) {
	enough := errors.New("one value is enough")
	_ = f.peek(ctx, func(ctx context.Context, file *snapshot.File) error { // a value also counts if etcd writes in the meantime
		view, err := file.Keyspace()
		if err != nil {
			return err
		}
		return view.History(ctx, 0, nil, func(c keyspace.Change) error {
			if found = c.Live && matches(c.Key, c.Value); found {
				return enough
			}
			return nil
		})
	})
	return found
}
