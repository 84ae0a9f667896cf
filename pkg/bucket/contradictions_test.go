package bucket_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/buckettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/s3test"
)

// eventful returns a bucket with versions, and with an object for each thing that can happen to one.
func eventful(t *testing.T) (bucket.Versioned, *s3test.Store) {
	t.Helper()
	b, s := store(t, s3test.Habits{Versions: true})
	for _, name := range []string{"deleted", "folder/object", "intact", "purged", "repaired", "replaced"} {
		put(t, b, name, "first")
	}
	for _, name := range []string{"deleted", "repaired", "replaced"} {
		kit.Must(t, b.Delete(t.Context(), name))
	}
	put(t, b, "repaired", "first")
	put(t, b, "replaced", "other")
	s.Purge("prod/purged")
	return b.(bucket.Versioned), s
}

// states returns the current state of each object according to its versions, and the earlier contents.
func states(t *testing.T, b bucket.Versioned) (all []string) {
	t.Helper()
	versions, err := b.Versions(t.Context(), "")
	kit.Must(t, err)
	for i, v := range versions {
		switch isCurrent := i == 0 || v.Name != versions[i-1].Name; {
		case v.Folder():
			all = append(all, v.Name)
		case isCurrent && v.Deleted:
			all = append(all, v.Name+" is deleted")
		case isCurrent:
			all = append(all, fmt.Sprintf("%s is %s (%d)", v.Name, buckettest.ReadVersion(t, b, v), v.Size))
		case !v.Deleted:
			all = append(all, v.Name+" was "+buckettest.ReadVersion(t, b, v))
		}
	}
	return all
}

var trueStates = []string{
	"deleted is deleted", "deleted was first", "folder/", "intact is first (5)",
	"repaired is first (5)", "repaired was first", "replaced is other (5)", "replaced was first",
}

// TestContradictions expects the true state of each object from a store with wrong lists.
func TestContradictions(t *testing.T) {
	t.Parallel()
	all := s3test.AllContradictions()
	stale := func(entries ...s3test.Listed) func([]s3test.Listed) []s3test.Listed {
		return func(right []s3test.Listed) []s3test.Listed { return append(right, entries...) }
	}
	all["objects are outdated"] = s3test.Contradictions{Objects: stale(s3test.Listed{Key: "prod/deleted", Size: 5}, s3test.Listed{Key: "prod/purged", Size: 5})}
	all["versions have a purged one"] = s3test.Contradictions{Versions: stale(s3test.Listed{Key: "prod/purged", ID: "gone", IsLatest: true, Size: 5})}
	all["the latest is wrong in both"] = s3test.Contradictions{Objects: stale(s3test.Listed{Key: "prod/deleted", Size: 5}), Versions: all["earlier versions are the latest"].Versions}
	for name, wrong := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, s := eventful(t)
			s.Change(s3test.Habits{Versions: true, Page: 2, Contradictions: wrong})
			if got := states(t, b); !slices.Equal(got, trueStates) {
				t.Errorf("%q\nnot %q", got, trueStates)
			}
			if names := list(t, b, "", ""); len(slices.Compact(slices.Clone(names))) != len(names) {
				t.Errorf("the list repeats names: %q", names)
			}
		})
	}
}

// TestNoContradiction expects no request for a single object if the lists agree.
func TestNoContradiction(t *testing.T) {
	t.Parallel()
	b, s := eventful(t)
	if got := states(t, b); !slices.Equal(got, trueStates) || s.Heads() > 0 {
		t.Errorf("%q after %d HEAD requests", got, s.Heads())
	}
}

// TestEndlessList expects that a list without end is an error, after which readers use the current objects.
func TestEndlessList(t *testing.T) {
	t.Parallel()
	b, s := eventful(t)
	s.Change(s3test.Habits{Versions: true, Page: 2, Contradictions: s3test.Contradictions{Endless: true}})
	if _, err := b.Versions(t.Context(), ""); !errors.Is(err, bucket.ErrNoVersions) || !strings.Contains(err.Error(), "without end") {
		t.Errorf("got %v", err)
	}
}

// TestSortedByChance lists a store that sorts by time, as rclone does. A list that is also sorted by name must not make
// the bucket rely on that order.
func TestSortedByChance(t *testing.T) {
	t.Parallel()
	sent := 0
	b, s := store(t, s3test.Habits{Versions: true})
	for n := range 20 {
		put(t, b, fmt.Sprintf("sorted/%02d", n), "x")
	}
	put(t, b, "day/snapshot", "x")
	put(t, b, "day/base", "x")
	s.Change(s3test.Habits{Versions: true, Contradictions: s3test.Contradictions{Objects: func(all []s3test.Listed) []s3test.Listed {
		if sent = len(all); strings.HasPrefix(all[0].Key, "prod/day/") {
			slices.Reverse(all)
		}
		return all
	}}})
	list(t, b, "day/", "")
	list(t, b, "sorted/", "")
	got := list(t, b, "sorted/", "sorted/18")
	if s.Change(s3test.Habits{}); len(got) != 1 || sent != 20 {
		t.Errorf("got %q from a list of %d objects", got, sent)
	}
}
