package schema

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3/raftpb"
)

// TestConfState compares with etcd's own type, for reading and for writing.
func TestConfState(t *testing.T) {
	t.Parallel()
	theirs := &raftpb.ConfState{Voters: []uint64{1, 1<<64 - 1}, Learners: []uint64{3}, AutoLeave: new(bool)}
	v, err := json.Marshal(theirs)
	if err != nil {
		t.Fatal(err)
	}
	got, err := ParseConfState(v)
	if diff := cmp.Diff(ConfState{Voters: theirs.Voters, Learners: theirs.Learners}, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got) %s", err, diff)
	}
	if again, err := json.Marshal(got); err != nil || string(again) != string(v) {
		t.Errorf("written again %s, etcd writes %s, %v", again, v, err)
	}
	for _, bad := range []string{"", "{", "[]", `{"voters":["a"]}`} {
		if _, err := ParseConfState([]byte(bad)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// TestConfStateMembers covers databases whose members bucket has wrong learners or members of another
// cluster.
func TestConfStateMembers(t *testing.T) {
	t.Parallel()
	voter := func(id uint64, url string) Member { return Member{ID: id, PeerURLs: []string{url}} }
	learner := func(id uint64, url string) Member { return Member{ID: id, PeerURLs: []string{url}, IsLearner: true} }
	for name, tc := range map[string]struct {
		conf    ConfState
		listed  []Member
		removed []uint64
		want    []Member
	}{
		"promoted learners": {
			ConfState{Voters: []uint64{1, 2, 3}},
			[]Member{voter(1, "a"), learner(2, "b"), learner(3, "c")},
			nil,
			[]Member{voter(1, "a"), voter(2, "b"), voter(3, "c")},
		},
		"a learner whose URL was changed": {
			ConfState{Voters: []uint64{1}, Learners: []uint64{2}},
			[]Member{voter(1, "a"), voter(2, "b")},
			nil,
			[]Member{voter(1, "a"), learner(2, "b")},
		},
		"etcd 3.4": {ConfState{}, []Member{voter(1, "a"), learner(2, "b")}, []uint64{3}, []Member{voter(1, "a"), learner(2, "b")}},
		"removed, but still listed": {
			ConfState{Voters: []uint64{1}}, []Member{voter(1, "a"), voter(2, "b")}, []uint64{2}, []Member{voter(1, "a")},
		},
		"removed after the configuration was written": {
			ConfState{Voters: []uint64{1, 2, 3}},
			[]Member{voter(1, "a"), learner(3, "c")},
			[]uint64{2},
			[]Member{voter(1, "a"), voter(3, "c")},
		},
		"restored by etcdctl 3.4, and upgraded": {
			ConfState{Voters: []uint64{3, 4}},
			[]Member{voter(1, "a"), voter(2, "b"), voter(3, "a"), voter(4, "b")},
			nil,
			[]Member{voter(3, "a"), voter(4, "b")},
		},
		"restored by etcdutl": {
			ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}},
			[]Member{voter(4, "a"), voter(5, "b"), voter(6, "c")},
			nil,
			[]Member{voter(4, "a"), voter(5, "b"), voter(6, "c")},
		},
		"restored by etcdutl with the old token": {
			ConfState{Voters: []uint64{1, 2}}, []Member{voter(1, "a"), voter(4, "b")}, nil, []Member{voter(1, "a"), voter(4, "b")},
		},
		"restored by etcdutl as a larger cluster": {
			ConfState{Voters: []uint64{1}},
			[]Member{voter(1, "a"), voter(2, "b"), voter(3, "c")},
			nil,
			[]Member{voter(1, "a"), voter(2, "b"), voter(3, "c")},
		},
		"no members": {ConfState{Voters: []uint64{1}}, nil, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if diff := cmp.Diff(tc.want, tc.conf.Members(tc.listed, tc.removed)); diff != "" {
				t.Errorf("(-want +got) %s", diff)
			}
		})
	}
}
