package archivecmd

import (
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// StaleWarning returns a line with a warning if the archive at url ends too long ago, and otherwise "". A single timeline
// gets no warning, because another one may follow it.
func StaleWarning(url string, end time.Time) string {
	_, line := archive.SplitLine(url)
	age := time.Since(end)
	if line != "" || end.IsZero() || age <= inventory.Overdue {
		return ""
	}
	return fmt.Sprintf("warning: the newest backup is %s old: check the archiver or its cron job\n", output.Count(int(age/day), "day"))
}
