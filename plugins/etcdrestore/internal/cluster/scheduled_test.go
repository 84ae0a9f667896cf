package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
)

func TestScheduledBackupIsReplaced(t *testing.T) {
	t.Parallel()
	jobs := []archivepods.JobKind{archivepods.PruneJob}
	b := &scheduledBackup{url: "/backups", program: "/new", jobs: jobs}
	for _, tc := range []struct {
		stored archivepods.Stored
		want   string
	}{
		{archivepods.Stored{Archivers: true, Jobs: jobs, URL: "/backups/", Program: "/new"}, ""},
		{archivepods.Stored{Archivers: true, Jobs: jobs}, ""}, // the DaemonSet is encrypted
		{archivepods.Stored{}, "from before archive install"},
		{archivepods.Stored{Archivers: true, Jobs: jobs, URL: "s3://old", Program: "/new"}, "write to s3://old"},
		{archivepods.Stored{Archivers: true, Jobs: jobs, URL: "/backups", Program: "/old"}, "need a program"},
		{archivepods.Stored{Archivers: true, URL: "/backups", Program: "/new"}, "no CronJob for archive prune"},
	} {
		if got := b.replacedBy(tc.stored); !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%+v: %q", tc.stored, got)
		}
	}
}
