//go:build stores

package stores

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/buckettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestBuckets runs the tests that every kind of bucket must pass.
func TestBuckets(t *testing.T) {
	eachServer(t, func(t *testing.T, s *server) {
		for name, test := range map[string]func(*testing.T, bucket.Bucket){
			"conformance": buckettest.Conformance, "large": buckettest.Large, "one of several": buckettest.OneOfSeveral,
			"probe": func(t *testing.T, b bucket.Bucket) {
				kit.Must(t, bucket.Probe(t.Context(), b, false), bucket.Probe(t.Context(), b, true))
			},
		} {
			t.Run(name, func(t *testing.T) {
				s.eachBucket(t, func(t *testing.T, name string, _ bool) { test(t, s.open(t, name)) })
			})
		}
		t.Run("pages", func(t *testing.T) { s.eachBucket(t, s.testPages) })
		if s.versions {
			t.Run("versions", func(t *testing.T) { buckettest.Versions(t, s.open(t, s.newBucket(t, true)), false) })
		}
	})
}

// testPages lists objects and folders that need more than one page, from the beginning and from names in the middle.
func (s *server) testPages(t *testing.T, name string, versioned bool) {
	var want []string
	var writing errgroup.Group
	writing.SetLimit(8)
	for n := range 1100 {
		entry := fmt.Sprintf("line/%04d", n)
		key := entry
		if n%50 == 0 {
			entry, key = entry+"/", entry+"/object"
		}
		want = append(want, entry)
		writing.Go(func() error {
			_, err := s.client.PutObject(t.Context(), name, "prod/"+key, strings.NewReader("x"), 1, minio.PutObjectOptions{})
			return err
		})
	}
	kit.Must(t, writing.Wait())
	b := s.open(t, name)
	for _, after := range []string{"", "line/", want[49], want[50], want[1098]} {
		rest := slices.DeleteFunc(slices.Clone(want), func(name string) bool { return name <= after })
		if got := buckettest.List(t, b, "line/", after); !slices.Equal(got, rest) {
			t.Errorf("after %q: %d entries, want %d", after, len(got), len(rest))
		}
	}
	if !versioned {
		return
	}
	kit.Must(t, b.Delete(t.Context(), want[999])) // its delete marker ends a page, and its content begins the next one
	versions, err := b.Versions(t.Context(), "line/")
	kit.Must(t, err)
	if len(versions) != len(want)+1 || !versions[999].Deleted || versions[1000].Name != want[999] {
		t.Errorf("%d versions of %d names", len(versions), len(want))
	}
}
