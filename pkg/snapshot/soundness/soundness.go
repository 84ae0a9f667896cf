// Package soundness decides whether a snapshot, or a state of an archive, may be used. Readers collect what they have
// found in a [State], and [State.Check] gives the verdict. So a check agrees with a restore, as far as it has read the data.
package soundness

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// AllowFlag is the flag with which the user accepts data that has the alarm CORRUPT.
const AllowFlag = "allow-corrupt"

// AlarmAdvice is the beginning of a hint for [ErrAlarm]. The way to accept the data follows it.
const AlarmAdvice = "use a backup from before the alarm. If this one is from another member, or you accept that values may be wrong"

// ErrAlarm is returned for data that may be from a member for which etcd had raised the alarm CORRUPT.
var ErrAlarm = reason.New(reason.AlarmCorrupt, "has the alarm CORRUPT")

// Use is what a caller does with a state.
type Use int

// The uses, from the strictest to the most tolerant.
const (
	Restore Use = iota // the state becomes a cluster or a backup, or a check answers whether it could
	Undo               // some of its values are written into a cluster, which keeps its own users
	Read               // its values are only shown or compared
)

// State contains what a reader has found. The zero value of a field means that the reader has found nothing, or has not
// read that part. The age of a state is no finding.
type State struct {
	Name string // of the file or the archive, for messages

	Damage    error // an object is missing or cut off, or a hash is wrong
	Ambiguous error // the archive may have a better state than this one
	Emptied   error // the newest state has lost nearly all keys
	AuthLost  error // the cluster had enabled authentication, but the state lacks the user root

	Alarms []snapshot.Alarm
	Member uint64 // ID of the member that the data is from; 0: not known

	AllowCorrupt bool // the user has given AllowFlag
}

// Check returns why the state must not be put to a use, or nil. Damage precedes the refusals for safety.
func (s State) Check(use Use) error {
	unusable := cmp.Or(s.Damage, s.Ambiguous)
	switch use {
	case Read:
		return unusable
	case Undo:
		return cmp.Or(unusable, s.Emptied, s.alarmError())
	}
	return cmp.Or(unusable, s.Emptied, s.AuthLost, s.alarmError())
}

// Doubts returns the findings about the keys that [Read] tolerates, so that a reader can show them.
func (s State) Doubts() []error {
	return slices.DeleteFunc([]error{s.Emptied, s.alarmError()}, func(err error) bool { return err == nil })
}

func (s State) alarmError() error {
	alarm, found := s.ownAlarm()
	if !found || s.AllowCorrupt {
		return nil
	}

	why := fmt.Sprintf("member %x had other data than the majority, and this may be its data", alarm.MemberID)
	switch alarm.MemberID {
	case 0:
		why = "the members had different data, and etcd could not determine which was correct"
	case s.Member:
		why = fmt.Sprintf("it is from member %x, which had other data than the majority", alarm.MemberID)
	}
	return hint.New(fmt.Errorf("%s %w: %s", s.Name, ErrAlarm, why), "%s, restore it with: --%s", AlarmAdvice, AllowFlag)
}

// OfFile reads the alarms of a snapshot, and compares its SHA-256. A copy of a member's database never had one.
func OfFile(ctx context.Context, f *snapshot.File) (State, error) {
	status := &snapshot.Status{Trailer: snapshot.TrailerMissing}
	var err error
	if f.HasTrailer() {
		if status.SHA256, status.Trailer, err = f.Digest(ctx); err != nil {
			return State{}, err
		}
	}
	if s := OfStatus(f, status); s.Damage != nil { // the alarms may be unreadable
		return s, nil
	}

	status.Facts, err = f.Facts()
	return OfStatus(f, status), err
}

// OfStatus is like [OfFile], for a caller that has read the status of f.
func OfStatus(f *snapshot.File, status *snapshot.Status) State {
	s := State{Name: f.Name(), Alarms: status.Alarms}
	if status.Trailer == snapshot.TrailerMismatched || f.LostTrailer() {
		s.Damage = f.TrailerError(status.SHA256, status.Trailer)
	}
	return s
}
