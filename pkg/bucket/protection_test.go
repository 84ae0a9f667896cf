package bucket_test

import (
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// TestCopyProtection checks which destinations are enough for each source, if the user has chosen no encryption.
func TestCopyProtection(t *testing.T) {
	t.Parallel()
	sources := []bucket.Encryption{{}, {Kind: "AES256"}, {Kind: "aws:kms"}, {CustomerKey: []byte("key")}}
	for to, enough := range map[string]int{"/mnt/disk": 0, "s3://offsite/prod": 0, "azure://offsite/prod": 1} {
		for i, source := range sources {
			err := bucket.CopyProtection{Source: source.Protection(), To: to}.Check()
			if errors.Is(err, bucket.ErrLessProtected) != (i > enough) {
				t.Errorf("%s to %s: %v", source.Protection(), to, err)
			}
		}
	}
}
