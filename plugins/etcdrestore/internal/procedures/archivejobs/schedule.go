package archivejobs

import (
	"regexp"
	"strings"
	"time"
)

// DefaultSchedule returns when a job runs unless the user gives a schedule: prune once a day, copy once an hour.
func (k Kind) DefaultSchedule() string {
	if k == Prune {
		return "17 3 * * *"
	}
	return "47 * * * *"
}

// schedulePattern matches the form of a schedule. The API server checks the values.
var schedulePattern = regexp.MustCompile(`^(@(hourly|daily|weekly|monthly)|[\w*?/,-]+( +[\w*?/,-]+){4})$`)

// IsSchedule reports whether text has the form of a schedule for a CronJob.
func IsSchedule(text string) bool { return schedulePattern.MatchString(text) }

const day = 24 * time.Hour

// longestPause returns an upper limit for the time between two runs. It depends on the largest unit that the
// schedule restricts.
func longestPause(schedule string) time.Duration {
	fields := strings.Fields(schedule)
	restricts := func(i int) bool { return len(fields) == 5 && fields[i] != "*" && fields[i] != "?" }
	switch {
	case restricts(3), schedule == "@yearly", schedule == "@annually":
		return 366 * day
	case restricts(2), schedule == "@monthly":
		return 31 * day
	case restricts(4), schedule == "@weekly":
		return 7 * day
	case restricts(1), len(fields) != 5 && schedule != "@hourly":
		return day
	}
	return time.Hour
}
