package soundness

import (
	"bytes"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Each member stores the alarms of all members, and a snapshot does not show which member it is from. So a writer that
// knows the member removes the alarms CORRUPT of the others. Every one that remains in a file may concern its data.

// Corrupt reports whether an alarm CORRUPT may concern the data, even if the user accepts that.
func (s State) Corrupt() bool {
	_, found := s.ownAlarm()
	return found
}

func (s State) ownAlarm() (snapshot.Alarm, bool) {
	i := slices.IndexFunc(s.Alarms, func(a snapshot.Alarm) bool { return a.Alarm == schema.AlarmCorrupt && !s.Clears(a) })
	if i < 0 {
		return snapshot.Alarm{}, false
	}
	return s.Alarms[i], true
}

// Clears reports whether a is an alarm CORRUPT that is known to be for another member.
func (s State) Clears(a snapshot.Alarm) bool {
	return a.Alarm == schema.AlarmCorrupt && !schema.MayConcern(a.MemberID, s.Member)
}

// ClearsAny reports whether the state has an alarm CORRUPT that is known to be for another member.
func (s State) ClearsAny() bool { return slices.ContainsFunc(s.Alarms, s.Clears) }

// Drops reports whether a copy of the state omits a: it is an alarm CORRUPT for another member, or the user has accepted it.
func (s State) Drops(a snapshot.Alarm) bool {
	return s.Clears(a) || a.Alarm == schema.AlarmCorrupt && s.AllowCorrupt
}

// DropAlarms removes the alarms that [State.Drops] reports from the bucket of alarms, which may be nil. It reports
// whether there were any.
func (s State) DropAlarms(b *bbolt.Bucket) (bool, error) {
	if b == nil {
		return false, nil
	}

	var keys [][]byte
	err := b.ForEach(func(k, _ []byte) error {
		a, err := schema.ParseAlarm(k)
		if err == nil && s.Drops(snapshot.Alarm{MemberID: a.MemberID, Alarm: a.String()}) {
			keys = append(keys, bytes.Clone(k))
		}
		return err
	})
	if err != nil {
		return false, err
	}

	for _, k := range keys {
		if err := b.Delete(k); err != nil {
			return false, err
		}
	}
	return len(keys) > 0, nil
}
