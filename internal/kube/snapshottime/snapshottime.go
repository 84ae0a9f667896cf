// Package snapshottime dates a snapshot, in the same way on a workstation and on a node.
package snapshottime

import (
	"io/fs"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Of returns when a snapshot was taken, according to its content, or else the time of its file.
func Of(f *snapshot.File, info fs.FileInfo) time.Time {
	if view, err := f.Keyspace(); err == nil {
		if at := kubeobject.LastSign(view); !at.IsZero() {
			return at
		}
	}
	return info.ModTime().UTC().Truncate(time.Second)
}
