package notation

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"time"
)

const layout = "20060102T150405Z"

// Regular expressions for a time, and for the ID of a decision. The names of all files that a run creates end with it.
const (
	StampForm = `[0-9]{8}T[0-9]{6}Z`
	RunIDForm = StampForm + `-[0-9a-f]{4}`
)

var whole = regexp.MustCompile(`^` + RunIDForm + `$`)

// IsRunID reports whether a text is the ID of a decision, and so can be part of a path.
func IsRunID(id string) bool { return whole.MatchString(id) }

// Stamp returns a time as in IDs and in the names of snapshots.
func Stamp(t time.Time) string { return t.UTC().Format(layout) }

// NewRunID returns the ID of a run that is planned now. The suffix tells the runs of one second apart.
func NewRunID(now time.Time, suffix string) string { return Stamp(now) + "-" + suffix }

// RandomRunID returns the ID of a decision with a random suffix.
func RandomRunID(now time.Time) string {
	var suffix [2]byte
	_, _ = rand.Read(suffix[:]) // never fails
	return NewRunID(now, fmt.Sprintf("%x", suffix))
}

// TimeOfRunID returns the time at the beginning of an ID. It returns the zero time if the ID does not begin with one.
func TimeOfRunID(id string) time.Time {
	stamp, _, _ := strings.Cut(id, "-")
	made, _ := time.Parse(layout, stamp) // zero after an error
	return made
}
