// Package virtual computes the objects of an archive of many days instead of storing them, and serves them as an S3
// store and as an Azure container, which count their requests.
//
// It writes the objects as docs/dev/archive-format.md describes them, and not with the archiver's code. So they keep the
// released format when that code changes.
package virtual

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

const (
	// Day is the time between two snapshots.
	Day = 24 * time.Hour
	// RealSegments is the number of segments that an archiver writes in a day, with its default interval.
	RealSegments = 8640

	overlap    = 3  // segments that a folder gets after the next snapshot was taken, while that one is uploaded
	linkEvery  = 16 // revisions from one stored Link to the next
	timeFormat = "20060102T150405.000Z"
)

// Archive is an encrypted archive with one timeline. It has one snapshot a day, and each segment has one revision, which
// changes a ConfigMap. Its objects are numbered in the order of their names.
type Archive struct {
	Key  archive.Key // can read and write
	Line string      // name of the timeline
	End  time.Time   // of the last segment

	days, segments int            // segments: in a day
	folders        []string       // by day, with the timeline and a final slash
	links          []archive.Link // of every linkEvery-th revision, from firstLink on
	secret         []byte         // for seals
	noise          []byte         // random digits, of which each value has a part

	bases        []func() (packedBase, error) // by day
	segmentsMade sync.Map                     // content by number, because each encryption has another result
}

// New returns an archive that ends now, with this many segments in each day. It computes the chain values of all
// revisions, which takes seconds for 400 real days. Snapshots are created in the directory tmp when they are needed.
func New(ctx context.Context, tmp string, days, segments int) (*Archive, error) {
	key, err := archive.NewKey()
	if err != nil {
		return nil, err
	}
	a := &Archive{Key: key, End: time.Now().UTC().Truncate(time.Second), days: days, segments: segments}
	_, seal, _ := strings.Cut(key.WritingText(), "SEAL-")
	if a.secret, err = hex.DecodeString(strings.TrimSpace(seal)); err != nil {
		return nil, err
	}
	random := make([]byte, noiseSize/2)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
	a.noise = hex.AppendEncode(nil, random)
	a.Line = archive.NewLine(a.Begin(0))
	for day := range days {
		a.folders = append(a.folders, a.Line+"/"+archive.NewBase(a.baseRevision(day), a.Begin(day))+"/")
		a.bases = append(a.bases, sync.OnceValues(func() (packedBase, error) { return a.packBase(ctx, tmp, day) }))
	}
	a.computeLinks()
	return a, nil
}

// Days returns the number of days.
func (a *Archive) Days() int { return a.days }

// Begin returns when the snapshot of a day was taken. The oldest day is 0.
func (a *Archive) Begin(day int) time.Time { return a.End.Add(-time.Duration(a.days-day) * Day) }

// Objects returns the number of objects of the first n days. For all days, it includes the object "next".
func (a *Archive) Objects(n int) int {
	if n < a.days {
		return n * a.perFolder()
	}
	return a.days*a.perFolder() - overlap + 1
}

// Revision returns the last revision at a time.
func (a *Archive) Revision(at time.Time) int64 {
	return firstBase + int64(at.Sub(a.Begin(0))/a.interval())
}

func (a *Archive) perFolder() int { return a.segments + overlap + 2 }

func (a *Archive) interval() time.Duration { return Day / time.Duration(a.segments) }

func (a *Archive) baseRevision(day int) int64 { return firstBase + int64(day*a.segments) }

// timeOf returns when a revision was made, which is also the end of its segment.
func (a *Archive) timeOf(revision int64) time.Time {
	return a.Begin(0).Add(time.Duration(revision-firstBase) * a.interval()).Truncate(time.Millisecond)
}

// kind is the kind of an object.
type kind int

const (
	segmentKind kind = iota
	baseKind
	snapshotKind
	nextKind
)

// locate returns the kind of an object, its day, and for a segment its position in the day.
func (a *Archive) locate(n int) (k kind, day, position int) {
	if n == a.Objects(a.days)-1 {
		return nextKind, 0, 0
	}
	day, position = n/a.perFolder(), n%a.perFolder()
	return kind(max(0, position-a.segmentsIn(day)+1)), day, position
}

// segmentsIn returns the number of segments in the folder of a day.
func (a *Archive) segmentsIn(day int) int {
	if day == a.days-1 {
		return a.segments
	}
	return a.segments + overlap
}

func (a *Archive) name(n int) string {
	switch k, day, position := a.locate(n); k {
	case segmentKind:
		return a.folders[day] + a.segmentName(day, position)
	case baseKind:
		return a.folders[day] + "base"
	case snapshotKind:
		return a.folders[day] + "snapshot"
	}
	return "next"
}

func (a *Archive) segmentName(day, position int) string {
	from := a.baseRevision(day) + int64(position)
	return fmt.Sprintf("%019d-%019d-%s", from, from+1, a.timeOf(from+1).Format(timeFormat))
}

// search returns the number of the first object whose name is not before name.
func (a *Archive) search(name string) int {
	return sort.Search(a.Objects(a.days), func(n int) bool { return a.name(n) >= name })
}

// written returns when the archiver stored an object.
func (a *Archive) written(n int) time.Time {
	k, day, position := a.locate(n)
	switch k {
	case segmentKind:
		return a.timeOf(a.baseRevision(day) + int64(position) + 1)
	case snapshotKind:
		return a.Begin(day).Add(time.Second)
	}
	return a.Begin(day).Add(2 * time.Second)
}

func (a *Archive) size(n int) (int, error) {
	if k, _, _ := a.locate(n); k == segmentKind {
		return segmentSize, nil
	}
	content, err := a.content(n)
	return len(content), err
}

func (a *Archive) content(n int) ([]byte, error) {
	k, day, position := a.locate(n)
	if k == segmentKind {
		content, found := a.segmentsMade.Load(n)
		if !found {
			made, err := a.segment(day, position)
			if err != nil {
				return nil, err
			}
			content, _ = a.segmentsMade.LoadOrStore(n, made)
		}
		return content.([]byte), nil
	}
	b, err := a.bases[day]()
	if k == snapshotKind {
		return b.snapshot, err
	}
	return b.description, err
}

// Prepare computes all snapshots and the segments of these days, so that a measurement does not include that time.
func (a *Archive) Prepare(days ...int) error {
	for _, base := range a.bases {
		if _, err := base(); err != nil {
			return err
		}
	}
	for _, day := range days {
		for n := a.Objects(day); n < a.Objects(day+1); n++ {
			if _, err := a.content(n); err != nil {
				return err
			}
		}
	}
	return nil
}
