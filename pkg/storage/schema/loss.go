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

	StaleBefore int64 `json:"staleBefore"` // any key with a lower revision may be missing, outdated or deleted; 0: only the listed keys
	AuthLost    bool  `json:"authLost"`    // authentication is off, although it was on or may have been

	// Exact is set if the result had exactly the keys of Revision. The lists then name later writes, which it has left out.
	Exact   bool     `json:"exact,omitempty"`
	Certain []string `json:"certain,omitempty"` // those of Doubts that are known losses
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
	if l.Exact {
		return fmt.Sprintf("the data comes from a partial salvage on %s, which went back to revision %d", l.Time.Format(time.DateOnly), l.Revision)
	}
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
func (l *Loss) Details() []string {
	lost, unproven := l.Sentences(maxNamed)
	return append(lost, unproven...)
}

// anyRevision is the value of StaleBefore if no revision limits the loss.
const anyRevision = 1<<53 - 1

// Sentences is like Details, but separates the known losses from what is only not proven. A sentence names a limited number of items.
func (l *Loss) Sentences(limit int) (lost, unproven []string) {
	ranges := LostKeys{Count: len(l.Revisions)}
	for _, in := range l.Revisions {
		if in.From == in.To {
			ranges.Names = append(ranges.Names, fmt.Sprint(in.From))
		} else {
			ranges.Names = append(ranges.Names, fmt.Sprintf("%d to %d", in.From, in.To))
		}
	}

	if l.Exact {
		lost = []string{fmt.Sprintf("the writes between revision %d and the salvage", l.Revision)}
		if len(l.Revisions) > 0 {
			lost[0] += fmt.Sprintf(", at least up to %d", l.Revisions[0].To)
		}
		return slices.Concat(lost,
			l.Missing.sentence("keys that were created later, at least", limit),
			l.Stale.sentence("keys that were changed later, at least", limit),
			l.Revived.sentence("keys that were deleted later, at least", limit),
		), l.Doubts
	}

	if l.AuthLost {
		lost = append(lost, "AUTHENTICATION IS OFF: if it was on, add the users again, and run etcdctl auth enable")
	}
	lost = slices.Concat(lost, ranges.sentence("damaged pages: keys with unknown names may be missing from these revisions", limit), l.Certain)

	unproven = slices.Concat(
		l.Missing.sentence("keys that may be missing", limit),
		l.Stale.sentence("keys whose values may be outdated or wrong", limit),
		l.Revived.sentence("keys that may be back from deletion", limit),
	)
	switch {
	case l.StaleBefore >= anyRevision:
		unproven = append(unproven, "any key may be missing, outdated or deleted")
	case l.StaleBefore > 0:
		unproven = append(unproven, fmt.Sprintf("any key that is older than revision %d may be missing, outdated or deleted", l.StaleBefore))
	}
	for _, doubt := range l.Doubts {
		if !slices.Contains(l.Certain, doubt) {
			unproven = append(unproven, doubt)
		}
	}
	return lost, unproven
}

// sentence returns one sentence about the keys, or none if there are no keys.
func (k LostKeys) sentence(what string, limit int) []string {
	names := slices.Clone(k.Names[:min(len(k.Names), limit)])
	for i, name := range names {
		if strings.ContainsFunc(name, unicode.IsControl) {
			names[i] = strconv.Quote(name)
		}
	}

	text := what + ": " + strings.Join(names, ", ")
	switch {
	case k.Count == 0:
		return nil
	case len(names) == 0:
		text += fmt.Sprintf("%d in total", k.Count)
	case k.Count > len(names):
		text += fmt.Sprintf(" and %d more", k.Count-len(names))
	}
	return []string{text}
}
