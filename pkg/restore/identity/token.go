package identity

import (
	"context"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// New returns a cluster with a random token, so that no other cluster has its IDs. The arguments are those of
// [membership.New].
func New(initialCluster string, learners []string) (*membership.Cluster, error) {
	token, err := membership.NewToken()
	if err != nil {
		return nil, err
	}
	return membership.New(initialCluster, token, learners)
}

// withToken returns the members of c with the IDs that another token gives them.
func withToken(c *membership.Cluster, token string) (*membership.Cluster, error) {
	var learners []string
	for _, m := range c.Members {
		if m.Learner {
			learners = append(learners, m.Name)
		}
	}
	return membership.New(c.InitialCluster(), token, learners)
}

// randomToken matches a token that ends with the result of [membership.NewToken].
var randomToken = regexp.MustCompile(`etcd-restore-[0-9a-f]{32}$`)

// dataSuffix matches a result of dataToken.
var dataSuffix = regexp.MustCompile(`-data-[0-9a-f]{16}$`)

// isPrinted reports whether a token is from the commands that this program prints for the other hosts.
func isPrinted(token string) bool {
	return randomToken.MatchString(token) || dataSuffix.MatchString(token)
}

// dataToken returns token with a suffix that only restores with the same result share. A token that already has this
// suffix is returned unchanged, so that the commands for the other hosts can repeat it.
func dataToken(ctx context.Context, token string, f *snapshot.File, cfg restore.Config, plan *restore.Plan) (string, error) {
	digest, err := dataDigest(ctx, f, cfg, plan)
	if err != nil && !cfg.SkipHashCheck {
		return "", f.Judge(ctx, err)
	}
	if err != nil {
		return "", err
	}
	suffix := fmt.Sprintf("-data-%.8x", digest)
	return strings.TrimSuffix(token, suffix) + suffix, nil
}

// dataDigest returns a hash of what the restored member serves: its revision, keys, leases, users and alarms. The SHA-256
// of the file would also separate two snapshots with the same content, because each member arranges its pages differently.
func dataDigest(ctx context.Context, f *snapshot.File, cfg restore.Config, plan *restore.Plan) ([]byte, error) {
	hash := sha256.New()
	add := func(bucket string, key, value []byte) {
		fmt.Fprintln(hash, bucket, len(key), len(value))
		hash.Write(key)
		hash.Write(value)
	}
	fmt.Fprintln(hash, plan.Revision.Restored, plan.Revision.Compacted)

	afterAllDeletes := plan.Revision.Snapshot + 1
	err := f.Live(ctx, afterAllDeletes, nil, func(key, value []byte) error {
		add(schema.KeyBucket, key, value)
		return nil
	})
	if err != nil {
		return nil, err
	}

	kept := []string{schema.LeaseBucket}
	if !cfg.ResetAuth {
		kept = append(kept, schema.AuthBucket, schema.AuthUsersBucket, schema.AuthRolesBucket)
	}
	if cfg.KeepAlarms {
		kept = append(kept, schema.AlarmBucket)
	}
	err = f.Entries(func(bucket string, key, value []byte) error {
		if slices.Contains(kept, bucket) {
			add(bucket, key, value)
		}
		return nil
	})
	return hash.Sum(nil), err
}
