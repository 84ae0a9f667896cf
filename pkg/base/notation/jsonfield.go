package notation

import (
	"strconv"
	"time"
)

// ErrorField returns the text of err, or "" if it is nil.
func ErrorField(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// IDField returns the ID of a member or cluster in hexadecimal, as etcd prints it, or "" for 0. It is not a
// number, because many JSON parsers only keep 53 bits.
func IDField(id uint64) string {
	if id == 0 {
		return ""
	}
	return strconv.FormatUint(id, 16)
}

// TimeField returns a time in UTC, truncated to seconds, or nil for the zero time.
func TimeField(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC().Truncate(time.Second)
	return &t
}

// ListField returns s, or an empty list if s is nil, so that the JSON is [] and not null.
func ListField(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}
