package soundness

import (
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

func TestCheck(t *testing.T) {
	t.Parallel()
	found := errors.New("the finding")
	alarm := func(member uint64, name string) []snapshot.Alarm {
		return []snapshot.Alarm{{MemberID: member, Alarm: name}}
	}
	for name, c := range map[string]struct {
		state               State
		restore, undo, read error
	}{
		"nothing":                {State{}, nil, nil, nil},
		"damaged":                {State{Damage: found}, found, found, found},
		"ambiguous":              {State{Ambiguous: found}, found, found, found},
		"emptied":                {State{Emptied: found}, found, found, nil},
		"no user root":           {State{AuthLost: found}, found, nil, nil},
		"NOSPACE":                {State{Alarms: alarm(1, "NOSPACE")}, nil, nil, nil},
		"unknown member":         {State{Alarms: alarm(1, "CORRUPT")}, ErrAlarm, ErrAlarm, nil},
		"the corrupt member":     {State{Alarms: alarm(1, "CORRUPT"), Member: 1}, ErrAlarm, ErrAlarm, nil},
		"another member":         {State{Alarms: alarm(1, "CORRUPT"), Member: 2}, nil, nil, nil},
		"etcd names no member":   {State{Alarms: alarm(0, "CORRUPT"), Member: 2}, ErrAlarm, ErrAlarm, nil},
		"accepted":               {State{Alarms: alarm(1, "CORRUPT"), AllowCorrupt: true}, nil, nil, nil},
		"damage precedes":        {State{Alarms: alarm(1, "CORRUPT"), Damage: found}, found, found, found},
		"damage is not accepted": {State{Damage: found, AllowCorrupt: true}, found, found, found},
	} {
		for use, want := range map[Use]error{Restore: c.restore, Undo: c.undo, Read: c.read} {
			if err := c.state.Check(use); !errors.Is(err, want) {
				t.Errorf("%s, use %d: %v, want %v", name, use, err, want)
			}
		}
	}
}
