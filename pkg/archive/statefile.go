package archive

import (
	"fmt"
	"time"
)

const format = "%d.archived-until-%d.db"

// StateFileName returns the name for a state that has all changes until a time. number distinguishes the files in one directory.
func StateFileName(number int, until time.Time) string {
	return fmt.Sprintf(format, number, until.Unix())
}

// StateFileUntil returns the time in a name. ok is false for the name of any other file.
func StateFileUntil(name string) (until time.Time, ok bool) {
	var number int
	var seconds int64
	if _, err := fmt.Sscanf(name, format, &number, &seconds); err != nil {
		return time.Time{}, false
	}
	until = time.Unix(seconds, 0).UTC()
	return until, name == StateFileName(number, until)
}
