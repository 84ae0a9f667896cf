package archivecmd

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/retention"
)

const (
	day   = retention.Day
	week  = retention.Week
	month = retention.Month
	year  = retention.Year

	longest = 200 * year // a Duration ends after 292 years
)

// agePatterns returns the patterns for an age in words and in ISO 8601. A group has the name of its unit. A bare m
// must follow hours, because other programs read 1y6m and 6M as months.
func agePatterns() []string {
	part := func(unit, spellings string) string {
		return `(?:(?P<` + unit + `>\d*\.?\d+) *(?:` + spellings + `),? *)`
	}
	optional := func(unit, spellings string) string { return part(unit, spellings) + "?" }
	date := optional("y", "y|yrs?|years?") + optional("mo", "mos?|mons?|months?") + optional("w", "w|wks?|weeks?") + optional("d", "d|days?")
	hours := part("h", "h|hrs?|hours?")
	seconds := optional("s", "s|secs?|seconds?")
	return []string{
		date + hours + "?" + optional("m", "mins?|minutes?") + seconds,
		date + hours + part("m", "m") + seconds,
		"p" + optional("y", "y") + optional("mo", "m") + optional("w", "w") + optional("d", "d") +
			"(?:t" + optional("h", "h") + optional("m", "m") + optional("s", "s") + ")?",
	}
}

// Age parses a duration such as 90m, 7d, 7 days, 1d12h, 1.5d, 1y6mo or P7D.
func Age(text string) (age time.Duration, ok bool) {
	if age, err := time.ParseDuration(text); err == nil {
		return age, age >= 0
	}

	units := map[string]time.Duration{"y": year, "mo": month, "w": week, "d": day, "h": time.Hour, "m": time.Minute, "s": time.Second}
	for _, pattern := range agePatterns() {
		form := regexp.MustCompile("^" + pattern + "$")
		var sum float64
		for i, number := range form.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text))) {
			if i > 0 && number != "" {
				n, _ := strconv.ParseFloat(number, 64) // infinite if it is too large
				sum += n * float64(units[form.SubexpNames()[i]])
				ok = true
			}
		}
		if ok {
			return time.Duration(min(sum, float64(longest))).Round(time.Millisecond), true
		}
	}
	return 0, false
}
