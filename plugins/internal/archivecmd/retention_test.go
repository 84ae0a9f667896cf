package archivecmd

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func retentionFor(t *testing.T, flags string) retention.Periods {
	t.Helper()
	p, fs := &Policy{}, pflag.NewFlagSet("", pflag.ContinueOnError)
	p.AddFlags(fs)
	kit.Must(t, fs.Parse(strings.Fields(flags)))
	return p.periods()
}

// TestKeepsLess also checks that the flags in the refusal mean the earlier policy.
func TestKeepsLess(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		before, now string
		less        bool
	}{
		{"--keep 1w", "--keep 7days", false},
		{"--keep 90min", "--keep 1h --keep-daily forever", true},
		{"", "--keep 100y", true},
		{"--keep 1d --keep-daily forever", "", false},
		{"--keep 1d --keep-daily 30d", "--keep 30d", true},
		{"--keep 1d --keep-daily 30d", "--keep 31d", false},
		{"--keep 1d --keep-daily 30d", "--keep 1d --keep-weekly forever", true},
		{"--keep 1d --keep-monthly 1y", "--keep 1d --keep-weekly forever", true},
		{"--keep 1d --keep-monthly Forever", "--keep 1d --keep-monthly 100y", true},
		{"--keep 1d --keep-monthly forever", "--keep 1d --keep-daily forever", false},
	} {
		before := retentionFor(t, tc.before)
		printed := policyFor(before)
		if (len(retentionFor(t, tc.now).LossesFrom(before)) > 0) != tc.less || printed.periods() != before {
			t.Errorf("%+v: %s", tc, printed.Args())
		}
	}
}

// TestRecordedByEarlierRelease checks that the printed flags are valid for policies that are now usage errors.
func TestRecordedByEarlierRelease(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{"--keep 6m": "--keep=6min", "--keep 0 --keep-daily 2d": "--keep=1s --keep-daily=2d"} {
		printed := policyFor(retentionFor(t, flags))
		if got := strings.Join(printed.Args(), " "); got != want || printed.Validate() != nil {
			t.Errorf("%s: %s, %v", flags, got, printed.Validate())
		}
	}
}
