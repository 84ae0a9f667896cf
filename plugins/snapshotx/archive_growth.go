package snapshotx

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
)

// growthMeter measures how much an archiver writes, without any request to the store.
type growthMeter struct {
	sample inventory.GrowthSample
	until  time.Time // end of the measured period; zero if there is none yet
}

// follow continues the measurement at the end of the archive. The changes after the newest snapshot replace the
// sample if they cover a longer period.
func (m *growthMeter) follow(h *archive.Head) {
	m.sample.SnapshotBytes = h.Size
	m.until = h.Until
	if period := h.Until.Sub(h.Taken).Seconds(); period > m.sample.ChangeSeconds {
		m.sample.ChangeBytes = h.Since
		m.sample.ChangeSeconds = period
	}
}

// spooled counts the changes by which the spool has grown.
func (m *growthMeter) spooled(before, now int64) { m.sample = m.sample.Add(max(0, now-before), 0) }

// archived extends the measured period.
func (m *growthMeter) archived(until time.Time) {
	if !m.until.IsZero() {
		m.sample = m.sample.Add(0, max(0, until.Sub(m.until)))
	}
	m.until = until
}

// current returns the sample, or nil before the first snapshot.
func (m *growthMeter) current() *inventory.GrowthSample {
	if m.sample.SnapshotBytes == 0 {
		return nil
	}
	return new(m.sample)
}
