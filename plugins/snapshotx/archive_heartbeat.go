package snapshotx

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/heartbeat"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// beatRegularly calls the monitor while this archiver keeps the archive current, until ctx ends.
func (l *archiveLog) beatRegularly(ctx context.Context, monitor *heartbeat.Monitor) {
	for task.Wait(ctx, time.Second) {
		now := time.Now()
		if until, current := l.current(now); current && monitor.Due(now, until) {
			l.beat(ctx, monitor, until)
		}
	}
}

// current reports whether this archiver has recently written all changes to an archive that can be restored, and returns until when. An archiver
// on standby does not count, because it does not check the active archiver's objects.
func (l *archiveLog) current(now time.Time) (until time.Time, is bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	writes := l.status.Writing && l.advanced && !l.refused
	unusable := l.loss.healing || l.loss.needsBase || l.loss.lacksRoot
	if !writes || unusable || l.status.Late(now) {
		return until, false
	}
	return *l.status.Until, true
}

// beat calls the monitor once, and logs changes of the result.
func (l *archiveLog) beat(ctx context.Context, monitor *heartbeat.Monitor, until time.Time) {
	var text, before string
	if err := monitor.Call(ctx, until); err != nil {
		text = err.Error()
	}
	if ctx.Err() != nil {
		return
	}
	l.change(func(s *inventory.ArchiverStatus) {
		before = s.HeartbeatError
		s.HeartbeatError = text
	})

	switch text {
	case before:
	case "":
		l.logLine("heartbeat", "the heartbeat works again", map[string]any{})
	default:
		l.logLine("heartbeat", text, map[string]any{"error": text})
	}
}
