package archive

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
)

// oneLine returns a text without its line breaks.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// TestArchiveStatusOfJobs checks the warning for each state of a job, and that the growth is only shown if no job prunes.
func TestArchiveStatusOfJobs(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 20, 14, 32, 0, 0, time.UTC)
	const url, estimate = "s3://backups/prod", "about 12 GB a year without pruning, estimated from a snapshot of 9.0 MB and 3.0 MB of changes in 3h"
	for want, tc := range map[string]struct {
		job          archivepods.JobState
		warns, grows bool
	}{
		"--keep=14d, schedule \"@daily\"; the last run succeeded 5h ago": {archivepods.JobState{Succeeded: new(now.Add(-5 * time.Hour))}, false, false},
		"FAILS: the store refuses kubectl -n kube-system logs":           {archivepods.JobState{Failed: true, Trouble: "the store refuses"}, true, false},
		"IS OVERDUE": {archivepods.JobState{Late: true}, true, false},
		"a job is unfinished Warning: the CronJob prune-etcd-archive has a": {archivepods.JobState{Running: true, Trouble: "no node"}, true, false},
		"is suspended": {archivepods.JobState{Suspended: true}, true, true},
		"is for another archive, s3://backups/old": {archivepods.JobState{URL: "s3://backups/old"}, true, true},
		"to /mnt/copy, which keeps --keep=14d":     {archivepods.JobState{Kind: archivepods.CopyJob, To: "/mnt/copy"}, false, true},
	} {
		j := tc.job
		j.Kind, j.URL, j.Policy, j.Schedule = cmp.Or(j.Kind, archivepods.PruneJob), cmp.Or(j.URL, url+"/"), []string{"--keep=14d"}, "@daily"
		sample := &inventory.GrowthSample{SnapshotBytes: 9e6, SnapshotSeconds: 86400, ChangeBytes: 3e6, ChangeSeconds: 3 * 3600}
		a := archiveOf(archiving(now, &inventory.ArchiverStatus{URL: url, Growth: &inventory.GrowthSample{}}, &inventory.ArchiverStatus{URL: url, Until: &now, Writing: true, Growth: sample}))
		a.Jobs = []archivepods.JobState{j}
		a.estimate(a.URL, a.sample())
		if text := oneLine(a.Words()); !strings.Contains(text, want) || strings.Contains(text, "Warning:") != tc.warns || strings.Contains(text, estimate) != tc.grows {
			t.Errorf("want %s:\n%s", want, a.Words())
		}
	}
}

// TestCommandsForDirectory checks that keep-pki gets the directory of the nodes, and that drill gets a node with it.
func TestCommandsForDirectory(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for _, dir := range []string{"../../../../pkg/archive/testdata/v2/archive", t.TempDir()} {
		a := archiveOf(archiving(now, &inventory.ArchiverStatus{URL: dir, Until: &now, Encrypted: true}))
		a.Backups = []listedBackup{{Location: "cp1:/backups"}}
		status := a.Words()
		for _, text := range []string{status, archiveInstalled{URL: dir, encrypted: true}.Words()} {
			if !strings.Contains(text, "keep-pki "+dir) {
				t.Error(text)
			}
		}
		if !strings.Contains(status, "archive drill cp1:/backups\n") {
			t.Error(status)
		}
	}
}
