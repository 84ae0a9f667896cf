package virtual

import (
	"os"
	"path/filepath"
	"slices"
	"time"
)

// edge is the number of segments at each end of a folder that WriteDirectory always computes.
const edge = 16

// WriteDirectory writes the archive to a directory. It computes all segments of the first day and of the given days. In
// other days, only the first and the last segments and their samples are authentic. The rest are hard links to the
// segments of the first day, because these need no space and no inodes. A program that reads one reports damage.
func (a *Archive) WriteDirectory(dir string, days ...int) error {
	for _, folder := range a.folders {
		if err := os.MkdirAll(filepath.Join(dir, folder), 0o700); err != nil {
			return err
		}
	}
	for n := range a.Objects(a.days) {
		var err error
		k, day, position := a.locate(n)
		if k != segmentKind || day == 0 || slices.Contains(days, day) || position < edge || position >= a.segments-edge || position%sampleEvery == 0 {
			// All files get times of the first day, like the links, because readers check segments that were written out of order.
			err = a.writeFile(filepath.Join(dir, a.name(n)), n, a.written(n).Add(-time.Duration(day)*Day))
		} else {
			err = os.Link(filepath.Join(dir, a.name(position)), filepath.Join(dir, a.name(n)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) writeFile(file string, n int, written time.Time) error {
	content, err := a.content(n)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, content, 0o600); err != nil {
		return err
	}
	return os.Chtimes(file, written, written)
}
