package archivecmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// ListedSnapshot is a snapshot in an archive.
type ListedSnapshot struct {
	Taken    time.Time `json:"taken"`
	Revision int64     `json:"revision"`
	Size     int64     `json:"size"`     // in bytes, with the changes that follow it
	Location string    `json:"location"` // argument that selects it
}

// snapshotsOf returns the snapshots of all timelines, the oldest first.
func snapshotsOf(url string, lines []*archive.Line) (all []ListedSnapshot) {
	url = strings.TrimSuffix(url, "/")
	for _, l := range lines {
		for _, f := range l.Bases {
			place := url
			if slices.ContainsFunc(lines, func(other *archive.Line) bool { return other != l && mayHave(other, f.Revision) }) {
				place += "/" + l.Name
			}
			location := fmt.Sprintf("%s@%s", place, archive.Moment{Revision: f.Revision})
			all = append(all, ListedSnapshot{Taken: f.Taken, Revision: f.Revision, Size: f.Size, Location: location})
		}
	}
	return all
}

// mayHave reports whether a revision is between the ends of a timeline. After a restore by hand, several timelines have it.
func mayHave(l *archive.Line, revision int64) bool {
	_, _, from, to := l.Ends()
	return from <= revision && revision <= to
}
