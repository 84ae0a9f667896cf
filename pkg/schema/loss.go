package schema

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// A partial salvage stores its [Loss] as JSON. etcd keeps this bucket, and does not read it.
const (
	LossBucket = "salvage"
	LossKey    = "loss"
)

// Loss describes what a salvage could not recover from a damaged database, or could not prove.
type Loss struct {
	Time      time.Time       `json:"time"`      // of the salvage
	Revision  int64           `json:"revision"`  // of its result
	Revisions []LostRevisions `json:"revisions"` // their changes may be missing, also those of keys whose names are unknown
	Missing   LostKeys        `json:"missing"`   // keys that may be missing
	Stale     LostKeys        `json:"stale"`     // keys whose values may be outdated or wrong
	Revived   LostKeys        `json:"revived"`   // keys that may have been deleted
	Doubts    []string        `json:"doubts"`    // other things that are lost or not proven

	StaleBefore int64 `json:"staleBefore"` // any key with a lower revision may be outdated or deleted; 0: only the listed keys
	AuthLost    bool  `json:"authLost"`    // authentication is off, although it was on or may have been
}

// LostRevisions is a range of revisions, including both ends.
type LostRevisions struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// LostKeys lists keys that a loss may affect.
type LostKeys struct {
	Count int      `json:"count"`
	Names []string `json:"names"` // sorted; a snapshot stores only the first 1,000
}

// ParseLoss reads the value of [LossKey].
func ParseLoss(v []byte) (*Loss, error) {
	var l Loss
	if err := json.Unmarshal(v, &l); err != nil {
		return nil, fmt.Errorf("%w: the report of a salvage: %w", ErrMalformed, err)
	}
	return &l, nil
}

// maxStored limits each list of a loss that a snapshot carries. A longer list of keys or ranges is shortened.
const maxStored = 1000

// Short returns the loss with lists of a limited length. The last range of revisions covers all that do not fit.
func (l *Loss) Short() *Loss {
	short := *l
	if n := len(l.Revisions); n > maxStored {
		short.Revisions = slices.Clone(l.Revisions[:maxStored])
		short.Revisions[maxStored-1].To = l.Revisions[n-1].To
	}
	for _, keys := range []*LostKeys{&short.Missing, &short.Stale, &short.Revived} {
		keys.Names = keys.Names[:min(len(keys.Names), maxStored)]
	}
	return &short
}

// Warning returns one sentence for the user of the data.
func (l *Loss) Warning() string {
	text := fmt.Sprintf("the data comes from a partial salvage on %s: keys may be missing, outdated or back from deletion",
		l.Time.Format(time.DateOnly))
	if l.AuthLost {
		text += ", and that salvage left authentication off"
	}
	return text
}

// maxNamed limits the items of a list in a sentence.
const maxNamed = 5

// Details returns a sentence for each part of the loss. It quotes keys that have control characters.
func (l *Loss) Details() (lines []string) {
	add := func(what string, count int, items []string) {
		items = slices.Clone(items[:min(len(items), maxNamed)])
		for i, item := range items {
			if strings.ContainsFunc(item, unicode.IsControl) {
				items[i] = strconv.Quote(item)
			}
		}
		if text := what + ": " + strings.Join(items, ", "); count > len(items) {
			lines = append(lines, fmt.Sprintf("%s and %d more", text, count-len(items)))
		} else if count > 0 {
			lines = append(lines, text)
		}
	}
	if l.AuthLost {
		lines = append(lines, "AUTHENTICATION IS OFF: if it was on, add the users again, and run etcdctl auth enable")
	}
	var ranges []string
	for _, in := range l.Revisions {
		if in.From == in.To {
			ranges = append(ranges, fmt.Sprint(in.From))
		} else {
			ranges = append(ranges, fmt.Sprintf("%d to %d", in.From, in.To))
		}
	}
	add("keys with unknown names may be missing from these revisions", len(ranges), ranges)
	add("keys that may be missing", l.Missing.Count, l.Missing.Names)
	add("keys whose values may be outdated or wrong", l.Stale.Count, l.Stale.Names)
	add("keys that may be back from deletion", l.Revived.Count, l.Revived.Names)
	if l.StaleBefore > 0 {
		lines = append(lines, fmt.Sprintf("any key that is older than revision %d may be outdated or deleted", l.StaleBefore))
	}
	return append(lines, l.Doubts...)
}
