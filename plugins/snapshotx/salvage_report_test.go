package snapshotx

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestVerdict checks that omitted entries are never called included.
func TestVerdict(t *testing.T) {
	t.Parallel()
	voters := []salvage.Configuration{{From: 7, Voters: []string{"m1", "m2", "m3"}, Given: 2, Quorum: 2}}
	for name, tc := range map[string]struct {
		report salvage.Report // of a snapshot that was written
		want   string
	}{
		"majority":             {salvage.Report{Majority: true, Complete: true, Unproven: 3, Tail: salvage.TailInclude}, "Every acknowledged write is included: 2 of the 3 voters m1, m2, m3"},
		"tail left out":        {salvage.Report{Majority: true, Unproven: 3, Tail: salvage.TailCommitted}, "but some may be in the tail, which is left out:\n  2 of the 3"},
		"no tail to leave out": {salvage.Report{Majority: true, Complete: true, Tail: salvage.TailCommitted}, "Every acknowledged write is included: 2 of the 3"},
		"damaged voter":        {salvage.Report{Majority: true, Complete: true, Directories: []salvage.Directory{{Vote: true}}}, "Every write in the WALs is included: 2 of the 3 voters m1, m2, m3\n  a disk that"},
		"minority":             {salvage.Report{Unproven: 3, Tail: salvage.TailInclude}, "It is not proven that every acknowledged write is included:\n  2 of the 3"},
	} {
		tc.report.Configurations, tc.report.Path = voters, "salvaged.db"
		if got := verdict(&tc.report); !strings.Contains(got, tc.want) {
			t.Errorf("%s: %q does not contain %q", name, got, tc.want)
		}
	}
}

// TestVerdictWithoutSnapshot checks that nothing "is" included if no snapshot was written.
func TestVerdictWithoutSnapshot(t *testing.T) {
	t.Parallel()
	voters := []salvage.Configuration{{Voters: []string{"m1", "m2", "m3"}, Given: 2}}
	for want, r := range map[string]salvage.Report{
		"Every acknowledged write would be included: 2 of the 3":               {Majority: true, Complete: true, Unproven: 3, Tail: salvage.TailInclude},
		"but some may be in the tail, which would be left out:\n  2 of the 3":  {Majority: true, Unproven: 3, Tail: salvage.TailCommitted},
		"not proven that every acknowledged write would be included:\n  2 of ": {Unproven: 3},
	} {
		r.Configurations = voters
		if got := verdict(&r); !strings.Contains(got, want) || strings.Contains(got, "as its member left it") != r.Majority {
			t.Errorf("%q does not contain %q", got, want)
		}
	}
}

// TestNamesStayInTheirLine checks that names in a snapshot, which can come from an attacker, cannot add
// lines to the output.
func TestNamesStayInTheirLine(t *testing.T) {
	t.Parallel()
	const name = "m2\nnext       run this"
	plan := restore.Plan{Revision: restore.Revision{Proof: revision.Proof{Missing: []string{name}}}}
	salvaged := salvageReport{Report: &salvage.Report{
		Path:           "salvaged.db",
		Directories:    []salvage.Directory{{Name: name}},
		Configurations: []salvage.Configuration{{Voters: []string{name}}},
		Members:        []salvage.Member{{Name: name, PeerURLs: []string{"http://10.0.0.2:2380"}}},
	}}
	for _, text := range []string{planText(&plan, false), salvaged.words()} {
		if strings.Contains(text, "\nnext       run this") || !strings.Contains(text, "run this") {
			t.Error(text)
		}
	}
}

// TestNeeds checks the text for each decision of the user: what to do with the end of the log, or whether
// to accept that entries are missing.
func TestNeeds(t *testing.T) {
	t.Parallel()
	one := salvage.Report{
		Directories:    []salvage.Directory{{Name: "m2", Winner: true}},
		Base:           salvage.Base{ConsistentIndex: 5, Own: true},
		Configurations: []salvage.Configuration{{Voters: []string{"m1", "m2", "m3"}, Given: 1}},
		LastIndex:      9, Replayed: 4, Needs: []salvage.Need{salvage.NeedTail},
	}
	doubtful, damaged := one, one
	doubtful.Unproven, doubtful.CommittedIndex = 2, 7
	damaged.Configurations = []salvage.Configuration{{Voters: []string{"m2"}}}
	damaged.Needs = []salvage.Need{salvage.NeedPartial, salvage.NeedTail}
	damaged.Lost = &salvage.Lost{After: 9, At: "a.wal at byte 77"}
	for name, tc := range map[string]struct {
		report salvage.Report
		want   string
	}{
		"all committed": {one, `WAL entries after the database: 4, all known to be committed
Entries that only the WALs of m1, m3 contain are missing
Needed: --tail=include, to accept that entries of other members may be
  missing, or the directories of these members`},
		"some uncommitted": {doubtful, `WAL entries after the database: 4; not known to be committed: 2 (8 to 9)
Entries that only the WALs of m1, m3 contain are missing
Needed: --tail=include, to keep all entries, or the directories of other
  members`},
		"the only voter": {damaged, `WAL entries after the database: 4, all known to be committed
Data loss: any WAL entries after entry 9 (a.wal at byte 77)
Needed: --allow-partial, or the directories of other members
Needed: --tail=include, to use the WAL up to the damage, or the directories of
  other members`},
	} {
		if got := (salvageReport{Report: &tc.report, dryRun: true}).words(); !strings.HasSuffix(got, tc.want) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestSalvageReportForms checks that table and fields contain the same facts as the text, and that text and
// table fit into 80 columns.
func TestSalvageReportForms(t *testing.T) {
	t.Parallel()
	voters := []string{"control-plane-1", "control-plane-2", "control-plane-3", "control-plane-4", "control-plane-5"}
	r := salvageReport{
		Report: &salvage.Report{
			Directories: []salvage.Directory{
				{Dir: "/mnt/m1/etcd", Name: "m1", Term: 4, LastIndex: 150222, CommitIndex: 150219, Revision: 140502, Vote: true, Winner: true, Sound: true, Why: "its log reaches furthest"},
				{Dir: "/mnt/m2/etcd", WALDir: "/m2", Name: "m2", Term: 4, LastIndex: 150220, CommitIndex: 150219, Revision: 140497, Why: "no vote: its WAL is damaged"},
			},
			Configurations: []salvage.Configuration{{Voters: voters, Given: 1}, {From: 150221, Voters: voters[:4], Given: 1}},
			LastIndex:      150222, CommittedIndex: 150219, Unproven: 3,
			Lost:  &salvage.Lost{After: 150222, At: "/mnt/m1/etcd/member/wal/0.wal at byte 7"},
			Notes: []string{"/mnt/m2/etcd: the log ends with a write that was not finished (somewhere), as a crash leaves it"},
			Needs: []salvage.Need{salvage.NeedPartial, salvage.NeedTail},
		},
		none: true,
	}
	for form, want := range map[output.Format][]string{
		output.Table: {"m1", "/mnt/m2/etcd,/m2", "150222", "140497", "yes", "no", "LOST", "NOTE", "NEEDED", "--allow-partial", "from entry 150221"},
		output.Fields: {
			"\"Directory\" : /mnt/m1/etcd\n", "\"Log directory\" : /m2\n", "\"Why\" : no vote: its WAL is damaged\n", "\"Written\" : false\n",
			"\"Lost\" : any WAL entries after entry 150222 (", "\"Note\" : /mnt/m2", "\"Needed\" : --allow-partial", "\"Needed\" : --tail=include, to keep",
		},
		output.Simple: {"from entry 150221", "Data loss: ", "Note: ", "Needed: ", "Nothing was written."},
	} {
		var b bytes.Buffer
		if err := r.Print(&b, form); err != nil {
			t.Fatal(err)
		}
		for _, text := range want {
			if !strings.Contains(b.String(), text) {
				t.Errorf("%s lacks %q:\n%s", form, text, b.String())
			}
		}
		for line := range strings.Lines(b.String()) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); form != output.Fields && n > 80 {
				t.Errorf("%s: a line of %d columns: %s", form, n, line)
			}
		}
	}
}

// TestNothingWritten checks that a report next to an error contains "Nothing was written" only if there is
// no file.
func TestNothingWritten(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, tc := range []struct {
		o    SalvageOptions
		none bool
	}{
		{SalvageOptions{Output: filepath.Join(dir, "s.db")}, true},
		{SalvageOptions{Output: filepath.Join(dir, "s.db"), DryRun: true}, false},
		{SalvageOptions{Output: dir}, false},
	} {
		if got := tc.o.report(&salvage.Report{}); got.none != tc.none {
			t.Errorf("%+v: %t", tc.o, got.none)
		}
	}
}

// TestPartialReportFitsScreen gives both kinds of a partial result long lists.
func TestPartialReportFitsScreen(t *testing.T) {
	t.Parallel()
	keys := schema.LostKeys{Count: 900, Names: slices.Repeat([]string{"/registry/configmaps/kube-system/extension-apiserver-authentication"}, 900)}
	const damaged = "entries of these buckets are lost: authUsers"
	for _, c := range []struct {
		loss schema.Loss
		want []string
	}{
		{schema.Loss{Exact: true, Doubts: []string{"leases"}}, []string{"exactly the keys of revision 70", "\nData loss: keys that were created later", "\nUnverified: leases", "12 older keys"}},
		{schema.Loss{StaleBefore: 60, Certain: []string{damaged}, Doubts: []string{damaged, "a", "b", "c", "d", "e"}}, []string{"\nData loss: " + damaged, "\nUnverified: keys that may be missing"}},
	} {
		c.loss.Revision = 70
		c.loss.Revisions = []schema.LostRevisions{{From: 71, To: 80}}
		c.loss.Missing, c.loss.Stale, c.loss.Revived = keys, keys, keys
		text := salvageReport{Report: &salvage.Report{
			Path: "salvaged.db", Revision: 70, ComparedFrom: 30, Unchecked: 12, Base: salvage.Base{Own: true, Revision: 60},
			Directories: []salvage.Directory{{Name: "m1"}}, Repair: &salvage.Repair{Damage: strings.Repeat("damage ", 20)},
			Lost: &salvage.Lost{After: 9}, Loss: &c.loss,
		}}.words()
		for _, want := range c.want {
			if !strings.Contains(text, want) || strings.Count(text, "\n") >= screenLines {
				t.Errorf("no %q within a screen:\n%s", want, text)
			}
		}
	}
}
