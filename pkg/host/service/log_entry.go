package service

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// rank is how likely an entry of a log explains a failure.
type rank int

const (
	noise   rank = iota // never explains one
	symptom             // may only be a consequence
	cause
	exit // the program has ended with it
)

// entry is a message in a log.
type entry struct {
	text string
	rank rank
	time time.Time // zero if it is not known
}

const (
	// mostEntries is the number of entries that are selected from a log.
	mostEntries = 3
	// recent is how much older than the newest entry a selected one may be, at most.
	recent = 5 * time.Minute
)

// number matches the parts in which repetitions of a message differ, such as ports, durations and IDs.
var number = regexp.MustCompile(`[0-9a-f]*[0-9][0-9a-f.]*`)

// best returns the last distinct entries of the highest rank, newest last. It ignores ranks below lowest, and entries that
// are more than maxAge older than the newest one. That comparison does not depend on the time zone of the log.
func best(entries []entry, lowest rank, maxAge time.Duration) (texts []string) {
	var newest time.Time
	for _, e := range entries {
		if !e.time.IsZero() {
			newest = e.time
		}
	}

	seen := map[string]bool{}
	for _, e := range slices.Backward(entries) {
		old := !e.time.IsZero() && newest.Sub(e.time) > maxAge
		if old || e.rank < lowest {
			continue
		}
		if e.rank > lowest {
			lowest = e.rank
			texts = nil
			clear(seen)
		}
		if key := number.ReplaceAllString(e.text, "0"); !seen[key] && len(texts) < mostEntries {
			seen[key] = true
			texts = append(texts, AbridgeError(e.text, longest))
		}
	}

	slices.Reverse(texts)
	return texts
}

// AbridgeError returns a message on one line, with at most width characters. It omits the middle, because the beginning of an
// error names the operation, and its end the cause.
func AbridgeError(message string, width int) string {
	text := []rune(strings.Join(strings.Fields(message), " "))
	if len(text) <= width {
		return string(text)
	}

	head := width / 2
	tail := width - head - len([]rune(gap))
	return string(text[:head]) + gap + string(text[len(text)-tail:])
}

const gap = " … "

// join returns a message with its error. Either may be "".
func join(message, err string) string {
	if message == "" || err == "" {
		return message + err
	}
	return message + ": " + err
}
