package ready

import (
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// The files that the suggested commands create.
var (
	newSnapshot = "etcd-" + ago(0).Format("20060102-150405") + ".db"
	newPKI      = "pki-" + ago(0).Format("20060102-150405") + ".age"
)

// TestNextCommands checks that each command has what it needs from those before it, and that the last one uses their files.
func TestNextCommands(t *testing.T) {
	t.Parallel()
	keepPKI := "k archive keep-pki --to " + newPKI
	for name, tc := range map[string]struct {
		facts func(*Facts)
		want  []string
	}{
		"no key": {func(*Facts) {}, []string{"k archive keygen", keepPKI, "k ready a.db --pki " + newPKI}},
		"a key":  {func(f *Facts) { f.HasKey = true }, []string{keepPKI, "k ready a.db --pki " + newPKI}},
		"an old snapshot, and helper pods": {
			func(f *Facts) {
				f.Backup.Until, f.InPods = ago(9*day), []string{"10.0.0.1"}
				f.Request.Accepted, f.Commands.MaxAge = []string{"store"}, "7d"
			},
			[]string{
				"k save " + newSnapshot, "k archive keygen", keepPKI, "k hosts --ssh root@cp1",
				"k ready " + newSnapshot + " --pki " + newPKI + " --accept store --max-age 7d",
			},
		},
		"no backup": {
			func(f *Facts) { f.Request.Backup, f.Backup = "", Backup{} },
			[]string{"k archive install /var/backups/etcd --keep 14d --keep-pki", ""},
		},
	} {
		f := prepared(t, 1, eachReport(func(r *topology.Report) { r.Archiver = nil }))
		f.Request.Backup, f.Backup, f.PKI = "a.db", Backup{Name: "a.db", Until: ago(0)}, PKI{}
		tc.facts(f)

		r := Judge(f)
		if got := append(r.NextCommands(), r.Again()); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
