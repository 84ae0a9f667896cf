package archive_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

func TestParseMoment(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 12, 18, 14, 30, 0, 0, berlin)
	for text, want := range map[string]string{
		"14:30":                      "2026-12-18T14:30:00+01:00",
		"14:32":                      "2026-12-17T14:32:00+01:00", // the latest one in the past
		"09:05:07":                   "2026-12-18T09:05:07+01:00",
		"-10m":                       "2026-12-18T14:20:00+01:00",
		"2026-12-17T13:32:05Z":       "2026-12-17T14:32:05+01:00",
		"2026-07-01 10:00":           "2026-07-01T10:00:00+02:00",
		"2026-07-01 10:00:00 -05:00": "2026-07-01T17:00:00+02:00", // as status prints it
		"2026-07-01T10:00:00-05:00":  "2026-07-01T17:00:00+02:00",
	} {
		m, err := archive.ParseMoment(text, now)
		if err != nil || m.Time.In(berlin).Format(time.RFC3339) != want {
			t.Errorf("%s: %v, %v; want %s", text, m.Time.In(berlin).Format(time.RFC3339), err, want)
		}
	}
	if m, err := archive.ParseMoment("now", now); err != nil || m != (archive.Moment{}) {
		t.Errorf("now: %v, %v", m, err)
	}
	if m, err := archive.ParseMoment("rev:48211", now); err != nil || m.Revision != 48211 {
		t.Errorf("%v, %v", m, err)
	}
	for _, text := range []string{"25:00", "rev:", "rev:0", "rev:-5", "-", "--5m", "-10", "2026-13-01", "1.2.3", "2026-12-19 10:00"} {
		if m, err := archive.ParseMoment(text, now); !errors.Is(err, archive.ErrMoment) {
			t.Errorf("%s is %v, %v", text, m, err)
		}
	}
}

// When daylight saving time ends, an hour occurs twice. The user has to choose one.
func TestDoubledHour(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	_, err = archive.ParseMoment("02:30", time.Date(2026, 10, 25, 9, 0, 0, 0, berlin))
	if !errors.Is(err, archive.ErrMoment) || !strings.Contains(hint.Of(err), "@2026-10-25T02:30:00+02:00") ||
		!strings.Contains(hint.Of(err), "@2026-10-25T02:30:00+01:00") {
		t.Errorf("%v", err)
	}
}

// TestClockChanges types the local time of every quarter of an hour around a change of the clocks, at every later
// one. It compares the result with what the clocks have shown until then.
func TestClockChanges(t *testing.T) {
	t.Parallel()
	const step = 15 * time.Minute
	for _, name := range []string{"Europe/Berlin", "America/New_York", "America/Santiago", "America/Havana", "Australia/Lord_Howe", "Antarctica/Troll", "Pacific/Chatham"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		change := time.Date(2025, 1, 1, 0, 0, 0, 0, zone)
		for range 2 {
			_, change = change.ZoneBounds()
			shown := map[string][]time.Time{} // by local date and time
			var typed []time.Time
			for now := change.Add(-4 * time.Hour); now.Before(change.Add(4 * time.Hour)); now = now.Add(step) {
				shown[now.Format(time.DateTime)], typed = append(shown[now.Format(time.DateTime)], now), append(typed, now)
				for _, at := range typed {
					twice := len(shown[at.Format(time.DateTime)]) > 1
					for _, text := range []string{at.Format("15:04"), at.Format(time.DateTime)} {
						m, err := archive.ParseMoment(text, now)
						if twice && !errors.Is(err, archive.ErrMoment) || !twice && (err != nil || !m.Time.Equal(at)) {
							t.Fatalf("%s at %s is %s, %v; clocks showed it at %s", text, now, m.Time, err, shown[at.Format(time.DateTime)])
						}
					}
				}
			}
		}
	}
}

// When daylight saving time begins, an hour is missing. A time in it must not select a state an hour away.
func TestSkippedHour(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	if m, err := archive.ParseMoment("2026-03-29 02:30", time.Date(2026, 3, 29, 9, 0, 0, 0, berlin)); !errors.Is(err, archive.ErrMoment) {
		t.Errorf("%v, %v", m, err)
	}
}

func TestSplitMoment(t *testing.T) {
	t.Parallel()
	for arg, want := range map[string][2]string{
		"s3://b/prod":            {"s3://b/prod", ""},
		"s3://b/prod@14:32":      {"s3://b/prod", "14:32"},
		"s3://b/prod@rev:5":      {"s3://b/prod", "rev:5"},
		"s3://b/prod@now":        {"s3://b/prod", "now"},
		"s3://b/a@b/prod":        {"s3://b/a@b/prod", ""},
		"/backups/etcd@host":     {"/backups/etcd@host", ""},
		"/backups/etcd@host@-1m": {"/backups/etcd@host", "-1m"},
	} {
		if url, moment := archive.SplitMoment(arg); url != want[0] || moment != want[1] {
			t.Errorf("%s: %q, %q", arg, url, moment)
		}
	}
}
