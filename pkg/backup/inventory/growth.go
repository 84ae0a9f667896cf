package inventory

import "time"

// GrowthSample contains the sizes that an archive has recently stored.
type GrowthSample struct {
	SnapshotBytes   int64   `json:"snapshotBytes"`   // size of the newest snapshot in the archive
	SnapshotSeconds float64 `json:"snapshotSeconds"` // maximum time between two snapshots
	ChangeBytes     int64   `json:"changeBytes"`     // size of the changes that were stored in changeSeconds
	ChangeSeconds   float64 `json:"changeSeconds"`   // length of the measured period; 0 directly after the first snapshot
}

const (
	day  = 24 * time.Hour
	year = 365 * day

	// shortest is the minimum period whose changes are extrapolated.
	shortest = 10 * time.Minute
	// longest is the period after which older changes count only half, so that the estimate follows the cluster.
	longest = 14 * day
	// IdlePerDay is the size of the changes of an idle Kubernetes cluster with three nodes, in bytes per day.
	IdlePerDay = 17e6
	// minChanges is the size of the changes after which an archiver may take a snapshot early, in bytes. It does
	// so when they are also twice as large as the snapshot.
	minChanges = 64 << 20
)

// Add returns the sample with more changes, and a longer period.
func (s GrowthSample) Add(bytes int64, period time.Duration) GrowthSample {
	s.ChangeBytes += bytes
	s.ChangeSeconds += period.Seconds()
	if s.ChangeSeconds > longest.Seconds() {
		s.ChangeBytes /= 2
		s.ChangeSeconds /= 2
	}
	return s
}

// Measured reports whether the period is long enough for an estimate. Otherwise PerYear assumes IdlePerDay.
func (s GrowthSample) Measured() bool { return s.ChangeSeconds >= shortest.Seconds() }

// PerYear returns by how many bytes the archive grows in a year if nothing is deleted.
func (s GrowthSample) PerYear() int64 {
	changes := IdlePerDay * float64(year/day)
	if s.Measured() {
		changes = float64(s.ChangeBytes) / s.ChangeSeconds * year.Seconds()
	}
	snapshots := changes / float64(max(minChanges, 2*s.SnapshotBytes))
	if s.SnapshotSeconds > 0 {
		snapshots = max(snapshots, year.Seconds()/s.SnapshotSeconds)
	}
	return int64(changes + snapshots*float64(s.SnapshotBytes))
}
