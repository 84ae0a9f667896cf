package inventory_test

import (
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
)

func TestPerYear(t *testing.T) {
	t.Parallel()
	const day = 86400
	for name, tc := range map[string]struct {
		sample inventory.GrowthSample
		perDay int64
	}{
		"a snapshot a day":            {inventory.GrowthSample{SnapshotBytes: 50e6, SnapshotSeconds: day, ChangeBytes: 10e6, ChangeSeconds: day / 2}, 70e6},
		"a snapshot an hour":          {inventory.GrowthSample{SnapshotBytes: 1e6, SnapshotSeconds: 3600, ChangeSeconds: 3600}, 24e6},
		"changes cause more of them":  {inventory.GrowthSample{SnapshotBytes: 100e6, SnapshotSeconds: day, ChangeBytes: 1e9, ChangeSeconds: day}, 1.5e9},
		"a burst in the first minute": {inventory.GrowthSample{SnapshotBytes: 1e6, SnapshotSeconds: day, ChangeBytes: 1e9, ChangeSeconds: 60}, 18e6},
	} {
		if got := tc.sample.PerYear(); max(got-365*tc.perDay, 365*tc.perDay-got) > 1 {
			t.Errorf("%s: %d bytes a day", name, got/365)
		}
	}
}

// TestFollows checks that a year without changes does not hide the changes of the last two months.
func TestFollows(t *testing.T) {
	t.Parallel()
	var s inventory.GrowthSample
	for day := range 425 {
		s = s.Add(int64(day/365)*1e6, 24*time.Hour)
	}
	if got := s.PerYear(); got < 360e6 || got > 366e6 {
		t.Errorf("%d bytes", got)
	}
}
