package snapshotx

import (
	"io"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/archiver"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestHeartbeatNeedsCurrentArchive checks after each event of an archiver whether it may call the monitor.
func TestHeartbeatNeedsCurrentArchive(t *testing.T) {
	t.Parallel()
	l := newArchiveLog(io.Discard, output.JSON, "", false)
	now := time.Now()
	end := &archive.Head{Until: now}
	archived := func() { l.Archived(2, now) }
	for i, step := range []struct {
		event func()
		want  bool
	}{
		{func() { l.StandBy(end) }, false},
		{func() { l.Follow("member", end) }, false},
		{archived, true},
		{func() { l.Trouble(archiver.ErrStore) }, false},
		{archived, true},
		{func() { l.Trouble(archiver.ErrLost) }, false},
		{func() { l.Follow("member", &archive.Head{Until: now, Damaged: true}) }, false},
		{archived, false},
		{func() { l.Base(archive.Base{Taken: now}) }, true},
		{func() { l.Trouble(archiver.ErrDamaged) }, false},
		{archived, false},
		{func() { l.Base(archive.Base{Taken: now}) }, true},
		{func() { l.Trouble(archiver.ErrAccused) }, false},
		{archived, false},
		{func() { l.Base(archive.Base{Taken: now}) }, true},
		{func() { l.Trouble(archiver.ErrNoRoot) }, false},
		{archived, false},
		{func() {
			l.Follow("member", &archive.Head{Until: now, Auth: archive.AuthOff, Checked: &archive.Users{Revision: 5, Enabled: true}})
		}, false},
		{archived, false},
		{func() { l.Base(archive.Base{Taken: now}) }, true},
		{func() { now = now.Add(2 * time.Minute) }, false},
		{archived, true},
		{func() { l.Trouble(archiver.ErrOther) }, false},
	} {
		step.event()
		if _, got := l.current(now); got != step.want {
			t.Errorf("step %d: current is %t", i, got)
		}
	}
}
