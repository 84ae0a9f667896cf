package service

import (
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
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
// error names the operation, and its end the cause. It omits whole words if it can, so that names and IDs stay complete.
func AbridgeError(message string, width int) string {
	words := strings.Fields(message)
	text := []rune(strings.Join(words, " "))
	if len(text) <= width {
		return string(text)
	}

	room := width - utf8.RuneCountInString(gap)
	tailLength := max(room/2, utf8.RuneCountInString(words[len(words)-1]))
	if tailLength > room {
		return string(text[:room-room/2]) + gap + string(text[len(text)-room/2:])
	}

	_, tail, _ := strings.Cut(string(text[len(text)-tailLength-1:]), " ")
	head := string(text[:room-utf8.RuneCountInString(tail)+1])
	head = head[:max(0, strings.LastIndex(head, " "))]
	return strings.TrimSpace(strings.TrimSuffix(head, " …") + gap + strings.TrimPrefix(tail, "… "))
}

const gap = " … "

// join returns a message with its error. Either may be "".
func join(message, err string) string {
	if message == "" || err == "" {
		return message + err
	}
	return message + ": " + err
}
