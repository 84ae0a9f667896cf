// Package statefile names the temporary snapshot of an archived state. The name has the time of that state, because the
// content of an etcd without Kubernetes has none, and the file itself is always new.
package statefile

import (
	"fmt"
	"time"
)

const format = "%d.archived-until-%d.db"

// Name returns the name for a state that has all changes until a time. number distinguishes the files in one directory.
func Name(number int, until time.Time) string { return fmt.Sprintf(format, number, until.Unix()) }

// Until returns the time in a name. ok is false for the name of any other file.
func Until(name string) (until time.Time, ok bool) {
	var number int
	var seconds int64
	if _, err := fmt.Sscanf(name, format, &number, &seconds); err != nil {
		return time.Time{}, false
	}
	until = time.Unix(seconds, 0).UTC()
	return until, name == Name(number, until)
}
