// Package statemachine decides the next steps of an archiver. It only receives events and returns actions, so
// a simulation can test it with any sequence of events. docs/dev/archiver.md explains the rules.
package statemachine

import (
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// State is the current task of an archiver.
type State string

const (
	// Looking reads where the archive ends.
	Looking State = "looking"
	// Comparing determines whether the cluster has the archived history.
	Comparing State = "comparing"
	// StandingBy waits, because another archiver records the same history.
	StandingBy State = "standing by"
	// Recording records the changes of the cluster.
	Recording State = "recording"
	// Refused writes nothing, because the archive belongs to another cluster, or the endpoint does not serve
	// all keys unchanged.
	Refused State = "refused"
)

// Event is something that has happened. Most events are the result of an action.
type Event any

// Events.
type (
	// Tick occurs once per interval.
	Tick struct{}
	// Found is the result of FindEnd.
	Found struct {
		End   *archive.Head // nil: there is no archive
		Known bool          // a file on this host shows that the archive belongs to this cluster
	}
	// News is the result of ReadNews. Newest is "" if there are no new segments.
	News struct {
		Newest   string
		Revision int64
		Until    time.Time
	}
	// Connected is the result of Connect.
	Connected struct {
		At       time.Time   // Revision includes all changes before this time
		Revision int64       // newest revision
		Log      archive.Log // Raft log of the member; its Ahead is the lowest possible value,
		Ahead    int64       // and this is the highest one
		Term     uint64      // Raft term
		Proxied  bool        // a proxy may serve other keys than the member has
		Members  []string    // IDs in hexadecimal
	}
	// Compacted is a result of Watch: etcd has compacted the revisions up to To.
	Compacted struct{ To int64 }
	// Watching is a result of Watch: it has started, and would end if the cluster were replaced.
	Watching struct{}
	// Received reports each revision that the watch delivers.
	Received struct{ At archive.Link }
	// Answered is the result of Ask: the newest revision at a time, confirmed by a majority of the members.
	// 0: there was no answer.
	Answered struct {
		At       time.Time
		Revision int64
	}
	// UsersRead precedes Answered, if the state of users, roles and authentication is known.
	UsersRead struct{ Users archive.Users }
	// AuthChecked is like UsersRead, but also occurs if the archiver may not read keys.
	AuthChecked struct{ Users archive.Users }
	// Accused precedes Answered, if other members than the connected one have the alarm CORRUPT.
	Accused struct{ Members []string } // IDs in hexadecimal
	// Saved is a result of TakeBase: a snapshot is on the local disk. After it was taken, the member had a
	// Raft log of this cluster, which was at most Ahead entries ahead of the revision.
	Saved struct {
		Cluster string
		Ahead   int64
	}
	// NoSpace is a result of TakeBase: the disk has too little space for a snapshot.
	NoSpace struct{ Err error }
	// Examined is a result of Examine. If the snapshot does not fit the timeline, it can begin a new one.
	Examined struct {
		Base archive.Base
		Fits error // nil: it fits; archive.ErrUnlinked: unknown; archive.ErrForged: it does not fit
	}
	// KeysDiffer is a result of Examine: the watch delivers other keys than the snapshot contains.
	KeysDiffer struct{ Err error }
	// Joined is the result of Join. At is the last recorded revision.
	Joined struct {
		Base archive.Base
		At   archive.Link
	}
	// Stored reports that the base of the last Join is in the archive.
	Stored struct{ Base archive.Base }
	// RecordingFailed reports that some recorded changes are lost before they were archived.
	RecordingFailed struct{ Err error }
	// Written is the result of Cut: the last segment that was stored.
	Written struct {
		Name    string
		Size    int64
		Remains archive.Remains // of the recorded changes
	}
	// Inspected is the result of Inspect.
	Inspected struct {
		Rival   bool   // another archiver writes, and this one must stop
		Writer  string // name of that archiver; "": unknown
		Gone    bool   // the current base or archived changes were deleted
		Damaged bool   // one of these objects is cut short, and its name cannot be stored again
	}
	// Failed reports that an action has failed, or that the watch has ended.
	Failed struct{ Err error }
)

// Action is something that the archiver must do.
type Action any

// Actions.
type (
	// FindEnd uploads the changes in the spool, and then reads where the archive ends.
	FindEnd struct{}
	// ReadNews lists the segments that another archiver has written after End.
	ReadNews struct{ End archive.Head }
	// Connect connects to a member.
	Connect struct{}
	// Disconnect ends the connection, and everything that uses it.
	Disconnect struct{}
	// Watch requests all revisions after a Link.
	Watch struct{ After archive.Link }
	// Ask requests the newest revision, and then the state of users, roles and authentication.
	Ask struct{}
	// TakeBase takes a snapshot that includes the revision After.
	TakeBase struct{ After int64 }
	// Examine checks whether the snapshot belongs to a timeline: its records must lead from one known Link of
	// the timeline to another. If etcd has compacted all but the last Link, the records that remain at that
	// revision must be the archived ones. If Line is "", the snapshot begins a new timeline.
	Examine struct {
		Line    string
		Folder  string // folder of the current base
		Trail   []archive.Link
		Remains *archive.Remains // at the end of the trail; nil: unknown
	}
	// Discard removes the snapshot of the last TakeBase.
	Discard struct{}
	// Join makes the recorded changes follow the snapshot, too, and uploads it as a base.
	Join struct{ Base archive.Base }
	// Record records changes after End.
	Record struct{ End archive.Head }
	// Cut ends the current segment, and stores it. The segment contains all changes up to Until.
	Cut struct{ Until time.Time }
	// Inspect checks facts that the watch does not show: whether another archiver writes, and whether the archive
	// still has the current base. The recording continues.
	Inspect struct{}
	// StopRecording ends the recording, and the upload of the base from Join.
	StopRecording struct{}
	// Remember stores on this host that the archive belongs to this cluster.
	Remember struct{}
	// StandBy reports how far another archiver has come.
	StandBy struct{ End archive.Head }
	// Trouble reports an error after which the archiver tries again.
	Trouble struct{ Err error }
	// Finish ends the archiver.
	Finish struct{ Err error }
)

// ErrOther is returned if the archive belongs to another cluster, so that nothing of this one is archived.
var ErrOther = reason.New(reason.OtherCluster, "this is the archive of another cluster")

// errUnlinked is returned for a snapshot that contains no revision that would show whether it belongs to the
// timeline.
var errUnlinked = errors.New("a new snapshot is not archived: the cluster has compacted all revisions that could be compared with it")

// errSlept is returned if the process was suspended, although the connection still exists.
var errSlept = errors.New("this process was not running for a while")

// ErrLost is reported if archived objects are missing from the archive, or damaged.
var ErrLost = hint.New(errors.New("objects that this archiver has stored were deleted from the archive, or damaged"),
	"archiving continues, with a new snapshot if necessary. Find out who deleted or changed them; in a versioned bucket, archive repair brings them back")

// Errors that are reported if the newest state is unusable until there is a new base.
var (
	ErrDamaged = fmt.Errorf("%w: one is cut short", ErrLost)
	ErrNoRoot  = hint.New(errors.New("the cluster has enabled authentication, but the archived snapshot lacks the user root"),
		"archiving continues with a new snapshot, for which the archiver needs a login with the role root")
	ErrAccused = hint.New(errors.New("the archived snapshot is from a member that has the alarm CORRUPT now"),
		"archiving continues with a new snapshot from another member")
)

// errOther returns the error for a cluster that must not write into this archive.
func errOther(end *archive.Head, why string) error {
	return hint.New(fmt.Errorf("%w: %s", ErrOther, why),
		"use a separate URL for this cluster. If it replaces the archived one, start its archiver with --continue %s", end.Line)
}
