package archive

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ErrMoment is returned for a text that is not a moment, and for a local time that occurred twice or never.
var ErrMoment = errors.New("not a point in time")

// Moment selects a state of a cluster. The zero value selects the newest one.
type Moment struct {
	Revision int64     // the state at this revision
	Time     time.Time // or the last state that was archived by then
}

// SplitMoment splits URL@MOMENT. The text after the last @ belongs to the URL if it contains a slash, or if
// it is not "now" and does not begin with a digit, '-' or "rev:".
func SplitMoment(arg string) (url, moment string) {
	i := strings.LastIndexByte(arg, '@')
	if i < 0 || strings.ContainsRune(arg[i:], '/') {
		return arg, ""
	}
	moment = arg[i+1:]
	if moment == "" || moment == newestState || strings.HasPrefix(moment, revisionPrefix) || strings.ContainsRune("-0123456789", rune(moment[0])) {
		return arg[:i], moment
	}
	return arg, ""
}

const (
	revisionPrefix = "rev:"
	newestState    = "now"
)

// layouts returns the formats of a date with a time. Without a time zone, it is in the zone of now.
func layouts() []string {
	return []string{
		time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04Z07:00",
		"2006-01-02 15:04:05 Z07:00", // as status and hints print it
		"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02 15:04:05", "2006-01-02 15:04",
	}
}

// ParseMoment reads the text after the @: nothing, now, rev:48211, -10m, 14:32 or 2026-12-18T14:32:05Z. A
// time of day without a date is the latest one in the past, in the time zone of now.
func ParseMoment(text string, now time.Time) (Moment, error) {
	if text == "" || text == newestState {
		return Moment{}, nil
	}
	m, err := parseMoment(text, now)
	if err == nil && m.Time.After(now) {
		err = hint.New(fmt.Errorf("%w: %s is in the future", ErrMoment, text), "leave it out for the newest state")
	}
	return m, err
}

func parseMoment(text string, now time.Time) (Moment, error) {
	if number, ok := strings.CutPrefix(text, revisionPrefix); ok {
		rev, err := strconv.ParseInt(number, 10, 64)
		if err != nil || rev <= 0 {
			return Moment{}, notMoment(text)
		}
		return Moment{Revision: rev}, nil
	}

	if text[0] == '-' {
		ago, err := time.ParseDuration(text[1:])
		if err != nil || ago < 0 {
			return Moment{}, notMoment(text)
		}
		return Moment{Time: now.Add(-ago)}, nil
	}

	for _, layout := range []string{"15:04:05", "15:04"} {
		if clock, err := time.Parse(layout, text); err == nil {
			return timeOfDay(text, clock, now)
		}
	}

	for _, layout := range layouts() {
		if at, err := time.Parse(layout, text); err == nil {
			if !strings.Contains(layout, "Z") {
				return localTime(text, at, now)
			}
			return Moment{Time: at}, nil
		}
	}

	return Moment{}, notMoment(text)
}

// timeOfDay returns the latest time in the past with this time of day.
func timeOfDay(text string, clock, now time.Time) (Moment, error) {
	for back := range 3 { // when daylight saving time begins, an hour of that day is missing
		wall := time.Date(now.Year(), now.Month(), now.Day()-back, clock.Hour(), clock.Minute(), clock.Second(), 0, time.UTC)
		if times := timesOf(wall, now.Location()); len(times) > 0 && !times[0].After(now) {
			return localTime(text, wall, now)
		}
	}
	return Moment{}, notMoment(text)
}

// localTime returns the time at which clocks in the zone of now showed the date and time of wall. It returns an
// error if they skipped it, or have shown it twice by now.
func localTime(text string, wall, now time.Time) (Moment, error) {
	times := timesOf(wall, now.Location())
	switch {
	case len(times) == 0:
		return Moment{}, hint.New(fmt.Errorf("%w: clocks skipped %s, because they were set forward", ErrMoment, text),
			"write it with its offset, such as @2026-12-18T14:32:05+01:00")
	case len(times) > 1 && !times[1].After(now):
		return Moment{}, hint.New(fmt.Errorf("%w: clocks showed %s twice", ErrMoment, text),
			"write @%s or @%s", times[0].Format(time.RFC3339), times[1].Format(time.RFC3339))
	default:
		return Moment{Time: times[0]}, nil
	}
}

// timesOf returns all times at which clocks in a zone show the date and time that wall has in UTC, the earliest
// first. There are none or two around a change of the clocks, for which time.Date would pick one.
func timesOf(wall time.Time, zone *time.Location) (times []time.Time) {
	const day = 24 * time.Hour // more than the offset of any zone
	for _, near := range []time.Time{wall.Add(-day), wall.Add(day)} {
		_, offset := near.In(zone).Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := at.Zone(); actual == offset && !slices.ContainsFunc(times, at.Equal) {
			times = append(times, at)
		}
	}
	return times
}

func notMoment(text string) error {
	return hint.New(fmt.Errorf("%w: %q", ErrMoment, text), "write @14:32, @-10m, @2026-12-18T14:32:05Z or @rev:48211, or leave it out for the newest state")
}

// String returns the text after the @, "" for the newest state.
func (m Moment) String() string {
	switch {
	case m.Revision > 0:
		return fmt.Sprint(revisionPrefix, m.Revision)
	case !m.Time.IsZero():
		return m.Time.Format(time.RFC3339)
	}
	return ""
}

// formatTime formats a time with its date and offset.
func formatTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04:05 -07:00") }
