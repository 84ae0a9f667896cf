// Package revision determines by how much to raise the revision of a restored cluster, and proves that this
// is enough.
//
// A restore resets the cluster to an earlier state, but not its clients: they remember revisions that the old
// cluster served after the snapshot was taken. If the new cluster served one of these revisions again, with
// different content, a client that watches or caches at that revision would have wrong data permanently,
// without any error. So the new cluster must start above every revision that the old one can have served.
// What is known about these revisions is called evidence. It comes from the status of a running member, from
// the database and the log of a stopped one, and from earlier restores.
package revision

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	// Margin is how far above the highest known revision [Auto] starts the new cluster. No cluster writes as
	// much between the time when the evidence was gathered and the time when its last member stopped.
	Margin = 1_000_000_000

	// Max is the highest revision at which a cluster may start. 2^62 writes remain from there until revisions
	// become negative: enough for a hundred thousand years at a million writes per second.
	Max = 1 << 62

	// ShortEnd is the first revision with 15 digits. Clients in Lua, such as APISIX, write numbers with 14 digits,
	// so they cannot use it or any higher one. From there on, "short" works like "auto".
	ShortEnd = 100_000_000_000_000

	// clockEnd is above every revision that is taken from the clock. Clients that store a revision as a
	// double-precision number have the exact value up to 2^53. The clock reaches it in the year 2255, and is refused from
	// then on.
	clockEnd = 1 << 53
)

var (
	// ErrOverflow is returned if a revision is negative, or if the new cluster would start above [Max].
	ErrOverflow = errors.New("revision out of range")

	// ErrNotCleared is returned if the new cluster could serve a revision that the old one has already
	// served.
	ErrNotCleared = errors.New("revisions could go back")
)

// Evidence is a revision that the old cluster is known to have reached.
type Evidence struct {
	Source   string // where it was found, as text for the user: "status of https://10.0.0.1:2379"
	Revision int64
	MemberID uint64 // the member that reached Revision; 0: not known

	Voters map[uint64]string // voting members that the source lists: their names by ID
}

// Clears reports whether a new cluster that starts at revision first ends all watches of an old cluster that
// had reached a revision. Clients of the old cluster watch from the next revision on. All revisions of the
// new cluster below first are compacted, and etcd only cancels watches that begin below first.
func Clears(first, reached int64) bool { return first-1 > reached }

// ClearedBy returns ErrNotCleared if a new cluster that starts at revision first could serve a revision that
// the old one has served.
func (e Evidence) ClearedBy(first int64) error {
	if Clears(first, e.Revision) {
		return nil
	}
	return fmt.Errorf("%w: %s has reached %d, so a restore must start at %d or above, not at %d",
		ErrNotCleared, e.Source, e.Revision, uint64(e.Revision)+2, first)
}

// Proof contains the revision at which the new cluster starts, and the facts from which it was computed.
type Proof struct {
	Snapshot    int64    `json:"snapshotRevision"`
	Highest     int64    `json:"highestRevision"`   // highest known revision, of the snapshot and all evidence
	HighestFrom string   `json:"highestFrom"`       // source of Highest
	Bump        uint64   `json:"bump"`              // difference between First and Snapshot
	First       int64    `json:"firstRevision"`     // revision at which the new cluster starts: every write gets a higher one
	Floor       bool     `json:"floor"`             // First was taken from the clock, which counts faster than etcd can write
	Missing     []string `json:"missing,omitempty"` // names of the voters without evidence
}

// Auto chooses a bump that clears all evidence by [Margin], or by less with the clock. The voters in missing
// have left no evidence. If there are any, it is not known which revision the old cluster reached, and First
// is at least the time in microseconds since 1970.
//
// That time rises by a million per second, and no etcd writes as fast. So the revision of a cluster stays
// below it if the cluster has counted from 1, or has been restored to the time of an earlier restore. To keep
// it so, Auto uses the time even if no voter is missing, provided that it clears the evidence and is lower
// than Highest+Margin. Otherwise a cluster that was restored twice within a short time would be up to a
// quarter of an hour ahead of the clock, and a third restore, without evidence, could start below it.
func Auto(snapshotRev int64, seen []Evidence, missing []string, now time.Time) (Proof, error) {
	return choose(snapshotRev, seen, missing, now, time.Time.UnixMicro)
}

// Short is like [Auto], with a slower clock that stays below [ShortEnd] until 2056. It cannot know whether a voter
// without evidence had a revision from the clock of Auto. If the evidence itself leaves no room below ShortEnd, Short
// returns the result of Auto, because later restores of such a cluster have probably used that clock.
func Short(snapshotRev int64, seen []Evidence, missing []string, now time.Time) (Proof, error) {
	p, err := choose(snapshotRev, seen, missing, now, slowClock)
	if err != nil {
		return p, err
	}
	if p.First < ShortEnd {
		return p, nil
	}
	return Auto(snapshotRev, seen, missing, now)
}

// slowClock returns the revision for a time in [Short]: 100,000 for each second since 2025, which is more than an
// etcd writes for any length of time. Never make it slower or let it begin later, because restored clusters would
// then be ahead of it.
func slowClock(now time.Time) int64 {
	return (now.UnixMicro() - time.Date(2025, time.January, 1, 0, 0, 0, 0, time.UTC).UnixMicro()) / 10
}

// AheadOfShort reports whether the new cluster starts above the clock of [Short], so that another restore by Short
// needs evidence of it.
func (p Proof) AheadOfShort(now time.Time) bool { return !p.Floor && p.First > slowClock(now) }

// choose implements [Auto] and [Short]. revisionAt is their clock.
func choose(snapshotRev int64, seen []Evidence, missing []string, now time.Time, revisionAt func(time.Time) int64) (Proof, error) {
	p, err := weigh(snapshotRev, seen)
	if err != nil {
		return Proof{}, err
	}

	p.Missing = missing
	if p.Highest > Max-Margin {
		return Proof{}, fmt.Errorf("%w: %s is at %d", ErrOverflow, p.HighestFrom, p.Highest)
	}
	p.First = p.Highest + Margin

	err = checkClock(now)
	if err != nil && len(missing) > 0 {
		return Proof{}, err
	}

	clock := revisionAt(now)
	preferred := clock < p.First || len(missing) > 0
	if err == nil && Clears(clock, p.Highest) && preferred {
		p.First = clock
		p.Floor = true
	}

	p.Bump = uint64(p.First - p.Snapshot)
	return p, nil
}

// Fixed uses the bump that the user chose, which may be 0. It returns ErrNotCleared unless the bump [Clears]
// all evidence at or above the revision of the snapshot.
func Fixed(snapshotRev int64, bump uint64, seen []Evidence) (Proof, error) {
	p, err := weigh(snapshotRev, seen)
	if err != nil {
		return Proof{}, err
	}

	if p.Snapshot > Max || bump > uint64(Max-p.Snapshot) {
		return Proof{}, fmt.Errorf("%w: snapshot revision %d and bump %d add up to more than %d",
			ErrOverflow, p.Snapshot, bump, int64(Max))
	}

	p.Bump = bump
	p.First = p.Snapshot + int64(bump)
	if p.HighestFrom != fromSnapshot && !Clears(p.First, p.Highest) {
		return Proof{}, fmt.Errorf("%w: %s is at %d, the least bump is %d",
			ErrNotCleared, p.HighestFrom, p.Highest, uint64(p.Highest-p.Snapshot)+2)
	}
	return p, nil
}

// fromSnapshot is the source of the snapshot's own revision.
const fromSnapshot = "the snapshot"

// weigh determines the highest revision and its source. If a member has the same revision as the snapshot,
// the member is the source.
func weigh(snapshotRev int64, seen []Evidence) (Proof, error) {
	p := Proof{Snapshot: snapshotRev, Highest: snapshotRev, HighestFrom: fromSnapshot}
	if snapshotRev < 0 {
		return Proof{}, fmt.Errorf("%w: the snapshot is at revision %d", ErrOverflow, snapshotRev)
	}

	for _, e := range seen {
		if e.Revision < 0 {
			return Proof{}, fmt.Errorf("%w: %s is at revision %d", ErrOverflow, e.Source, e.Revision)
		}
		tiesWithSnapshot := e.Revision == p.Highest && p.HighestFrom == fromSnapshot
		if e.Revision > p.Highest || tiesWithSnapshot {
			p.Highest = e.Revision
			p.HighestFrom = e.Source
		}
	}
	return p, nil
}

// firstRelease returns a time before the first release of this program. A clock that shows an earlier time is
// wrong, for example because the host's battery is dead.
func firstRelease() time.Time { return time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC) }

// checkClock returns an error if the clock is obviously wrong.
func checkClock(now time.Time) error {
	if now.Before(firstRelease()) || now.Unix() >= clockEnd/1_000_000 {
		return fmt.Errorf("%w: not all old data was read, and the clock, which could replace it, is wrong: %s",
			ErrNotCleared, now.UTC().Format(time.RFC3339))
	}
	return nil
}

// Fact is one line of a proof, as text for the user.
type Fact struct{ Name, Value string }

// Facts returns the proof as text for the user: first what is known, then what is missing, then the result.
func (p Proof) Facts() []Fact {
	facts := []Fact{
		{"snapshot revision", fmt.Sprint(p.Snapshot)},
		{"highest revision seen", fmt.Sprintf("%d (%s)", p.Highest, p.HighestFrom)},
	}
	if len(p.Missing) > 0 {
		facts = append(facts, Fact{"revision unknown for", strings.Join(p.Missing, ", ")})
	}
	if p.Floor {
		facts = append(facts, Fact{"clock", "the new revision is so large because it comes from the clock, " +
			"which counts faster than etcd can write and so is ahead of the old cluster"})
	}
	return append(facts,
		Fact{"bump", fmt.Sprint(p.Bump)},
		Fact{"starts at revision", fmt.Sprint(p.First)},
	)
}

// String returns the facts, one per line.
func (p Proof) String() string {
	var lines []string
	for _, f := range p.Facts() {
		lines = append(lines, f.Name+": "+f.Value)
	}
	return strings.Join(lines, "\n")
}

// wire is the JSON form of Evidence. Its IDs are hexadecimal, as etcd prints them, because JSON numbers are
// not exact above 2^53.
type wire struct {
	Source   string            `json:"source"`
	Revision int64             `json:"revision"`
	MemberID string            `json:"memberID,omitempty"`
	Voters   map[string]string `json:"voters,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (e Evidence) MarshalJSON() ([]byte, error) {
	w := wire{Source: e.Source, Revision: e.Revision}
	if e.MemberID != 0 {
		w.MemberID = strconv.FormatUint(e.MemberID, 16)
	}
	for id, name := range e.Voters {
		if w.Voters == nil {
			w.Voters = map[string]string{}
		}
		w.Voters[strconv.FormatUint(id, 16)] = name
	}
	return json.Marshal(w)
}

// UnmarshalJSON implements json.Unmarshaler.
func (e *Evidence) UnmarshalJSON(text []byte) error {
	var w wire
	if err := json.Unmarshal(text, &w); err != nil {
		return err
	}

	read := Evidence{Source: w.Source, Revision: w.Revision}
	var err error
	if w.MemberID != "" {
		if read.MemberID, err = strconv.ParseUint(w.MemberID, 16, 64); err != nil {
			return fmt.Errorf("member ID of evidence: %w", err)
		}
	}

	for text, name := range w.Voters {
		id, err := strconv.ParseUint(text, 16, 64)
		if err != nil {
			return fmt.Errorf("voter of evidence: %w", err)
		}
		if read.Voters == nil {
			read.Voters = map[uint64]string{}
		}
		read.Voters[id] = name
	}

	*e = read
	return nil
}
