package results

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// CronSummary describes the backup of a cron job in one sentence.
func CronSummary(k inventory.KnownBackup, now time.Time) string {
	switch {
	case k.Unsure:
		return "not known whether cron makes one on " + notation.List(k.Nodes) + ": " + k.Error
	case k.Error != "":
		return "UNKNOWN state of " + k.Writers() + ": " + k.Error
	case k.Newest.IsZero():
		return k.Location + ", from " + k.Writers()
	}

	text := k.Location + ", " + notation.Period(max(0, now.Sub(k.Newest))) + " old, from " + k.Writers()
	if problem := k.Problem(now); problem != "" {
		text += ": " + problem
	}
	return text
}
