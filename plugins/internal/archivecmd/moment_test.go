package archivecmd

import (
	"errors"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// TestUnknownZone checks that a local time is refused if the time zone is unknown.
func TestUnknownZone(t *testing.T) {
	for zone, known := range map[string]bool{"": true, "UTC": true, "Europe/Berlin": true, "CET-1CEST,M3.5.0,M10.5.0/3": false, "Europe/Brelin": false} {
		t.Setenv("TZ", zone)
		for text, local := range map[string]bool{"00:00": true, "2026-01-02T03:04": true, "2026-01-02T03:04:05Z": false, "-1d": false, "-10m": false, "rev:7": false, "now": false} {
			if _, err := Moment(text); errors.Is(err, archive.ErrMoment) != (local && !known) {
				t.Errorf("TZ=%s, %s: %v", zone, text, err)
			}
		}
	}
	if m, err := Moment("-1d"); err != nil || time.Since(m.Time).Round(time.Hour) != 24*time.Hour {
		t.Errorf("-1d is %v, %v", m, err)
	}
}
