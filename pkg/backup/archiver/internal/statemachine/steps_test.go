package statemachine

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// step is an event, and the state and actions that must follow from it.
type step struct {
	event Event
	want  string
}

// at returns a Link. Its chain value does not matter here.
func at(revision int64) archive.Link { return archive.Link{Revision: revision} }

var (
	start             = time.Date(2026, 12, 18, 12, 0, 0, 0, time.UTC)
	errAny            = errors.New("trouble")
	sameCluster       = Connected{Revision: 30, Log: archive.Log{Cluster: "c", Ahead: 4}, Ahead: 6, Members: []string{"m"}}
	restoredElsewhere = Connected{Revision: 30, Log: archive.Log{Cluster: "d"}, Ahead: 9}
	saved             = Saved{Cluster: "c", Ahead: 5}
)

// end returns an end of the archive that was written by an archiver.
func end(writer string) *archive.Head {
	return &archive.Head{
		Line: "L", Folder: "F", Trail: []archive.Link{at(10), at(18)}, At: at(20), Until: start, Taken: start, Newest: "P", Users: archive.Users{Revision: 1},
		Writer: writer, Member: "m", Log: &archive.Log{Cluster: "c", Ahead: 4},
	}
}

// old returns an end from an older program, which did not store the Raft log.
func old(member string) *archive.Head {
	h := end("other")
	h.Log, h.Member, h.Trail = nil, member, []archive.Link{at(20)}
	return h
}

// base returns a base that ends at a revision.
func base(revision int64) archive.Base {
	return archive.Base{Line: "N", Name: "B", At: at(revision), Check: at(revision - 2), Taken: start, Users: 1, Log: &archive.Log{Cluster: "c", Ahead: 4}}
}

// stopped is an end after which no archiver has written since.
var stopped = func() *archive.Head {
	h := end("other")
	h.Newest, h.At = "Q", at(25)
	return h
}()

// ahead is an end whose base is from the future.
var ahead = func() *archive.Head {
	h := end("me")
	h.Taken = start.Add(2 * time.Hour)
	return h
}()

// endsAhead is an end whose last segment is from the future.
var endsAhead = func() *archive.Head {
	h := end("me")
	h.Until = start.Add(2 * time.Hour)
	return h
}()

// big is a base that is large in the store.
var big = func() archive.Base {
	b := base(20)
	b.Snapshot.Size = minChanges
	return b
}()

// young is a base whose history is compacted except for the last revision.
var young = func() archive.Base {
	b := base(30)
	b.Compacted = 30
	return b
}()

// other20 is the last archived revision with a different chain value.
var other20 = Received{At: archive.Link{Revision: 20, Chain: archive.Chain{1}}}

// elected is the same cluster after an election.
var elected = func() Connected {
	c := sameCluster
	c.Term++
	return c
}()

// later is a base from a Raft log that was further ahead.
var later = func() archive.Base {
	b := base(20)
	b.Log.Ahead = 9
	return b
}()

// usersAt returns the event for users and roles at a revision.
func usersAt(revision uint64) UsersRead { return UsersRead{archive.Users{Revision: revision}} }

// wait is a number of intervals without an answer.
type wait int

// sleep is a time in which the process is suspended.
type sleep time.Duration

// recording returns the steps until an archiver continues its own end, and then next.
func recording(next ...step) []step {
	return append([]step{
		{Found{End: end("me")}, "comparing: Connect"},
		{sameCluster, "comparing: Watch 10"},
		{Received{at(20)}, "recording: Remember, Record 20"},
	}, next...)
}

// describe returns the state and the actions as text.
func describe(m *Machine, actions []Action) string {
	var all []string
	for _, a := range actions {
		text := reflect.TypeOf(a).Name()
		switch a := a.(type) {
		case Watch:
			text += fmt.Sprint(" ", a.After.Revision)
		case Record:
			text += fmt.Sprint(" ", a.End.At.Revision)
		case StandBy:
			text += fmt.Sprint(" ", a.End.At.Revision, a.End.Until.Format(" 15:04:05"))
		case ReadNews:
			text += " after " + a.End.Newest
		case TakeBase:
			text += fmt.Sprint(" ", a.After)
		case Cut:
			if !a.Until.IsZero() {
				text += a.Until.Format(" 15:04:05")
			}
		case Examine:
			text += " " + cmp.Or(a.Line+a.Folder, "for a new timeline")
			for _, l := range a.Trail {
				text += fmt.Sprint(" ", l.Revision)
			}
		case Join:
			b := a.Base
			text += fmt.Sprintf(" %s %d-%d by %s, %s%+d", b.Line, b.Check.Revision, b.At.Revision, b.Writer, b.Log.Cluster, b.Log.Ahead)
			if b.Proven {
				text += ", proven"
			}
			if b.Continues != nil {
				text += " after " + b.Continues.Line + ": " + b.Continues.Why
			}
		case Trouble:
			text += ": " + a.Err.Error()
		case Finish:
			text += fmt.Sprint(": ", a.Err)
		}
		all = append(all, text)
	}
	return fmt.Sprintf("%s: %s", m.State, strings.Join(all, ", "))
}
