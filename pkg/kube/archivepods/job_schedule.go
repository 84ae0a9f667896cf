package archivepods

import (
	"errors"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// DefaultSchedule returns when a job runs unless the user gives a schedule: prune once a day, copy once an hour.
func (k JobKind) DefaultSchedule() string {
	if k == PruneJob {
		return "17 3 * * *"
	}
	return "47 * * * *"
}

const day = 24 * time.Hour

// CheckSchedule returns why a CronJob cannot have a schedule, or would never run with it.
func CheckSchedule(text string) error {
	_, err := longestPause(text)
	return err
}

// LongestPause returns the longest time between two runs, or a day if the schedule is invalid.
func (j Job) LongestPause() time.Duration {
	pause, err := longestPause(j.Schedule)
	if err != nil {
		return day
	}
	return pause
}

// longestPause returns the longest time between two runs, apart from changes of the clocks. It uses the same parser as
// Kubernetes. A CronJob is late after two such pauses and an hour.
func longestPause(text string) (pause time.Duration, err error) {
	if strings.Contains(text, "TZ") {
		return 0, errors.New("a CronJob schedule must not contain a time zone")
	}

	schedule, err := cron.ParseStandard(text)
	if err != nil {
		return 0, err
	}

	if every, is := schedule.(cron.ConstantDelaySchedule); is {
		if every.Delay < time.Minute {
			return 0, errors.New("the interval is shorter than a minute")
		}
		return every.Delay, nil
	}

	first := schedule.Next(time.Date(2000, 1, 1, 0, 0, -1, 0, time.UTC))
	if first.IsZero() {
		return 0, errors.New("this date never occurs")
	}

	last := first
	midnight := first.Truncate(day).Add(day)
	for next := schedule.Next(last); next.Before(midnight); next = schedule.Next(last) {
		pause = max(pause, next.Sub(last))
		last = next
	}

	// All days with runs have them at the same times, and the calendar repeats after 28 years.
	span := last.Sub(first) // from the first run of a day to its last
	end := first.AddDate(28, 0, 0)
	for last.Before(end) {
		next := schedule.Next(last)
		pause = max(pause, next.Sub(last))
		last = next.Add(span)
	}
	return pause, nil
}
