package topology

import (
	"fmt"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestOddMembers checks that only a majority of all voters is trusted, and that only hashes of the same revisions are
// compared.
func TestOddMembers(t *testing.T) {
	t.Parallel()
	compacted, silent := Hash{CompactRevision: 7, Hash: 2}, Hash{Error: "no answer", Hash: 2}
	a, b, c := Hash{Hash: 1}, Hash{Hash: 2}, Hash{Hash: 3}
	for _, tc := range []struct {
		hashes []Hash
		voters int
		odd    []string
		differ bool
	}{
		{nil, 3, nil, false},
		{[]Hash{a, a, a}, 3, nil, false},
		{[]Hash{b, a, a}, 3, []string{"0"}, true},
		{[]Hash{a, a, b}, 3, []string{"2"}, true},
		{[]Hash{a, b, c}, 3, nil, true},
		{[]Hash{a, b}, 2, nil, true},
		{[]Hash{a, b}, 3, nil, true},
		{[]Hash{b, a, c, a, a}, 5, []string{"0", "2"}, true},
		{[]Hash{a, a, b, b}, 4, nil, true},
		{[]Hash{a, compacted, a}, 3, nil, false},
		{[]Hash{a, silent, a}, 3, nil, false},
		{[]Hash{a, silent, b}, 3, nil, true},
	} {
		for i := range tc.hashes {
			tc.hashes[i].Member = fmt.Sprint(i)
		}
		if odd, differ := OddMembers(tc.hashes, tc.voters); !slices.Equal(odd, tc.odd) || differ != tc.differ {
			t.Errorf("%+v of %d: %v, %t", tc.hashes, tc.voters, odd, differ)
		}
	}
}

// An idle member that was compacted at its latest revision has the same hash after a restart.
func TestHashAfterCompaction(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	cluster.Start(t)
	put, err := cluster.Client(t).Put(t.Context(), "key", "value")
	kit.Must(t, err)
	revision := put.Header.Revision
	endpoint := cluster.Endpoints()[0]
	dial := func() *etcdclient.Client {
		client, err := etcdclient.Dial(t.Context(), etcdclient.Config{Endpoints: []string{endpoint}})
		kit.Must(t, err)
		t.Cleanup(func() { client.Close() })
		return client
	}
	kit.Must(t, dial().Compact(t.Context(), endpoint, revision))
	before := HashOf(t.Context(), dial(), endpoint, "1", revision)
	cluster.Stop(t)
	cluster.Start(t)
	if after := HashOf(t.Context(), dial(), endpoint, "1", revision); !before.Comparable(after) || before != after {
		t.Errorf("%+v has become %+v", before, after)
	}
}
