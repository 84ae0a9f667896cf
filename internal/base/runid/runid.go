// Package runid makes and reads the IDs of runs. An ID begins with its time, so IDs sort by age.
package runid

import (
	"strings"
	"time"
)

const layout = "20060102T150405Z"

// New returns the ID of a run that is planned now. The suffix tells the runs of one second apart.
func New(now time.Time, suffix string) string { return now.UTC().Format(layout) + "-" + suffix }

// Time returns the time at the beginning of an ID. It returns the zero time if the ID does not begin with one.
func Time(id string) time.Time {
	stamp, _, _ := strings.Cut(id, "-")
	made, _ := time.Parse(layout, stamp) // zero after an error
	return made
}
