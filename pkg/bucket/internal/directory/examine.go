package directory

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// Examine implements store.Examined. A directory has the same risks as a bucket, but no settings that show them.
func (d *directory) Examine(context.Context, store.Examination) []store.Risk {
	const snapshots = "a directory keeps no versions, and snapshots of its file system are not checked"
	return []store.Risk{
		{Kind: store.RiskExpiry, Unknown: "jobs that delete old files, such as systemd-tmpfiles, are not checked"},
		{Kind: store.RiskNoVersions, Unknown: snapshots},
		{Kind: store.RiskNoRetention, Unknown: snapshots},
	}
}
