package evidence_test

import (
	"errors"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
)

// m0 is the ID of the only voting member in the snapshots of these tests.
const m0 = 0x8211f1d0f64f3269

func noon() time.Time { return time.Date(2026, time.November, 23, 12, 0, 0, 0, time.UTC) }

// synthetic writes a snapshot at revision 125, compacted at 51.
func synthetic(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "snapshot.db")
	if err := fixture.Write(file, fixture.Options{Keys: 100, Bytes: 200_000}); err != nil {
		t.Fatal(err)
	}
	return file
}

func baseOf(t *testing.T, file string) evidence.Source {
	t.Helper()
	base, err := evidence.FromSnapshot(file)
	if err != nil {
		t.Fatal(err)
	}
	return base
}

// TestMissingEvidence checks that every member that could vote needs evidence (I5), whether it is listed in the
// snapshot or only in other evidence. There must be a note for evidence of an unknown member.
func TestMissingEvidence(t *testing.T) {
	t.Parallel()
	base := baseOf(t, synthetic(t))
	const later, learner = 0xb, 0xc
	for name, tc := range map[string]struct {
		seen    []revision.Evidence
		missing []string
		note    string
	}{
		"none": {nil, []string{"m0"}, ""},
		"of the voting member": {
			[]revision.Evidence{{Source: "x", Revision: 500, MemberID: m0, Voters: map[uint64]string{m0: "m0"}}},
			nil, "",
		},
		"of the voting member, which lists another one": {
			[]revision.Evidence{{Source: "x", Revision: 500, MemberID: m0, Voters: map[uint64]string{m0: "m0", later: "m7"}}},
			[]string{"m7"},
			"",
		},
		"of both voting members": {
			[]revision.Evidence{
				{Source: "x", Revision: 500, MemberID: m0, Voters: map[uint64]string{m0: "m0", later: "m7"}},
				{Source: "disk of m7", Revision: 600, MemberID: later},
			},
			nil, "disk of m7 belongs to member b, which the snapshot does not list",
		},
		"of an unknown member": {
			[]revision.Evidence{{Source: "disk", Revision: 500, MemberID: learner}},
			[]string{"m0"},
			"disk belongs to member c, which the snapshot does not list",
		},
		"of another snapshot": {[]revision.Evidence{base.Evidence()}, []string{"m0"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := evidence.Auto(base, tc.seen, noon())
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(got.Missing, tc.missing) || got.Floor != (len(tc.missing) > 0) {
				t.Errorf("%+v, want no evidence from %v", got, tc.missing)
			}
			notes := strings.Join(evidence.Notes(base, tc.seen), "\n")
			if !strings.Contains(notes, tc.note) || (tc.note == "" && notes != "") {
				t.Errorf("notes %q, want %q", notes, tc.note)
			}
		})
	}
}

// TestMembersListedTwice checks a snapshot taken after a restore by etcdctl 3.4, which still lists the old
// members, with the same addresses.
func TestMembersListedTwice(t *testing.T) {
	t.Parallel()
	base := baseOf(t, synthetic(t))
	base.Members = []schema.Member{{ID: 1, Name: "m1", PeerURLs: []string{"a"}}, {ID: 2, Name: "m2", PeerURLs: []string{"b"}}, {ID: 3, Name: "m1", PeerURLs: []string{"a"}}}
	got, err := evidence.Auto(base, []revision.Evidence{{Source: "x", Revision: 500, MemberID: 3}}, noon())
	if err != nil || !slices.Equal(got.Missing, []string{"m2"}) {
		t.Errorf("%+v, error %v", got, err)
	}
}

// TestMembersUnknown checks a snapshot without members, as after a restore by etcdctl 3.4.
func TestMembersUnknown(t *testing.T) {
	t.Parallel()
	base := baseOf(t, synthetic(t))
	base.Members = nil
	seen := []revision.Evidence{{Source: "x", Revision: 500, MemberID: m0}}
	got, err := evidence.Auto(base, seen, noon())
	if err != nil || !got.Floor || !slices.Equal(got.Missing, []string{"members unknown to the snapshot"}) {
		t.Errorf("%+v, error %v", got, err)
	}
}

// TestRefusals checks that every error has a hint.
func TestRefusals(t *testing.T) {
	t.Parallel()
	base := baseOf(t, synthetic(t))
	huge := []revision.Evidence{evidence.Source{Kind: evidence.DataDir, Name: "x", Proven: math.MaxInt64 - 5, Ahead: 100, MemberID: m0}.Evidence()}
	auto := func(seen []revision.Evidence, now time.Time) error {
		_, err := evidence.Auto(base, seen, now)
		return err
	}
	_, fixed := evidence.Fixed(base, 10, []revision.Evidence{{Source: "x", Revision: 135}})
	for name, tc := range map[string]struct {
		err, want error
		hint      string
	}{
		"overflow":      {auto(huge, noon()), revision.ErrOverflow, "another snapshot"},
		"a wrong clock": {auto(nil, time.Unix(0, 0)), revision.ErrNotCleared, "set the clock"},
		"not cleared":   {fixed, revision.ErrNotCleared, "--bump-revision=auto"},
	} {
		if !errors.Is(tc.err, tc.want) || !strings.Contains(hint.Of(tc.err), tc.hint) {
			t.Errorf("%s: error %v, want %v and a hint with %q", name, tc.err, tc.want, tc.hint)
		}
	}
	if _, err := evidence.Fixed(base, 12, []revision.Evidence{{Source: "x", Revision: 135}}); err != nil {
		t.Errorf("the smallest bump that clears the evidence: %v", err)
	}
}

// TestAlarms checks that there is a note for every alarm, because the new cluster starts without alarms.
func TestAlarms(t *testing.T) {
	t.Parallel()
	for alarm, want := range map[snapshot.Alarm]string{
		{MemberID: 0xa, Alarm: "CORRUPT"}: "member a had different data than the other members. If this is a snapshot of member a,",
		{Alarm: "CORRUPT"}:                "could not determine which data was correct",
		{MemberID: 0xa, Alarm: "NOSPACE"}: "NOSPACE was raised for member a",
	} {
		notes := evidence.Notes(evidence.Source{Alarms: []snapshot.Alarm{alarm}}, nil)
		if len(notes) != 1 || !strings.Contains(notes[0], want) {
			t.Errorf("%+v: %q, want %q", alarm, notes, want)
		}
	}
}
