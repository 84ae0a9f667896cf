package evidence

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Auto chooses the bump for a restore of the snapshot base (invariant I5). Every voting member that is listed
// in base or in the evidence, but has no evidence itself, may have had the highest revision.
func Auto(base Source, seen []revision.Evidence, now time.Time) (revision.Proof, error) {
	return withHint(revision.Auto(base.Proven, seen, missing(base, seen), now))
}

// Short is like [Auto], but keeps the revision at 14 digits, see [revision.Short].
func Short(base Source, seen []revision.Evidence, now time.Time) (revision.Proof, error) {
	return withHint(revision.Short(base.Proven, seen, missing(base, seen), now))
}

// withHint adds a hint to the error of choosing a bump.
func withHint(p revision.Proof, err error) (revision.Proof, error) {
	if errors.Is(err, revision.ErrOverflow) {
		return p, hint.New(err, "no cluster reaches such a revision: check the known revisions, or use another snapshot")
	}
	return p, hint.New(err, "set the clock, or give the data directory or endpoint of every voting member")
}

// Fixed uses the bump that the user has chosen. It returns an error if this bump does not exceed the
// evidence.
func Fixed(base Source, bump uint64, seen []revision.Evidence) (revision.Proof, error) {
	p, err := revision.Fixed(base.Proven, bump, seen)
	return p, hint.New(err, "let the program choose the bump: --bump-revision=auto")
}

// Notes returns messages that the user should read before restoring base.
func Notes(base Source, seen []revision.Evidence) []string {
	notes := Unlisted(base, seen)
	if note := base.Raised(); note != "" {
		notes = append(notes, note)
	}
	if note := LeftInLog(base.Name); note != "" {
		notes = append(notes, note)
	}
	return append(notes, alarms(base)...)
}

// alarms returns a note for every alarm in the snapshot, because the new cluster starts without alarms.
func alarms(base Source) (notes []string) {
	for _, a := range base.Alarms {
		member := fmt.Sprintf("%x", a.MemberID)
		switch {
		case a.Alarm != "CORRUPT":
			notes = append(notes, fmt.Sprintf("the alarm %s was raised for member %s; the new cluster starts without it", a.Alarm, member))
		case a.MemberID == 0:
			notes = append(notes, "the alarm CORRUPT was raised: the members had different data, and etcd could not determine which data was correct. Compare this snapshot with a snapshot of another member")
		default:
			notes = append(notes, fmt.Sprintf("the alarm CORRUPT was raised: member %s had different data than the other members. If this is a snapshot of member %[1]s, restore a snapshot of another member", member))
		}
	}
	return notes
}

// missing returns the names of the voting members of the old cluster for which there is no evidence. Members
// that were added after the snapshot was taken are listed in the evidence.
func missing(base Source, seen []revision.Evidence) []string {
	if len(base.Members) == 0 {
		return []string{"members unknown to the snapshot"}
	}

	// If two members have the same address, a restore by etcdctl 3.4 has replaced one with the other.
	base.Members = schema.WithoutReplaced(base.Members, func(id uint64) bool {
		return slices.ContainsFunc(seen, func(e revision.Evidence) bool { return e.MemberID == id })
	})

	all := base.Voters()
	for _, e := range seen {
		maps.Copy(all, e.Voters)
	}
	for _, e := range seen {
		delete(all, e.MemberID)
	}
	return slices.Compact(slices.Sorted(maps.Values(all))) // a replaced member has the name of the old one
}

// Unlisted returns one note for the members with evidence that the snapshot does not list, or none.
func Unlisted(base Source, seen []revision.Evidence) []string {
	var strangers []revision.Evidence
	for _, e := range seen {
		known := slices.ContainsFunc(base.Members, func(m schema.Member) bool { return m.ID == e.MemberID })
		if !known && e.MemberID != 0 && len(base.Members) > 0 {
			strangers = append(strangers, e)
		}
	}
	if len(strangers) == 0 {
		return nil
	}

	note := fmt.Sprintf("%s belongs to member %x, which the snapshot does not list", strangers[0].Source, strangers[0].MemberID)
	if len(strangers) > 1 {
		note += fmt.Sprintf(" (%d such sources)", len(strangers))
	}
	return []string{note + ": that is normal after a restore or a rejoin; otherwise it belongs to another cluster, or was added later"}
}

// LeftInLog returns a note if the file at path is the db of a member, because the member also has newer data
// in its log. Otherwise it returns "".
func LeftInLog(path string) string {
	abs, err := filepath.Abs(path)
	if err != nil {
		return ""
	}
	dir, isDB := strings.CutSuffix(abs, "/"+datadir.DBPath(""))
	if !isDB {
		return ""
	}
	return fmt.Sprintf("%s is the database of a member: newer changes may be only in the member's WAL, and are not restored. "+
		"The flag --seen-data-dir %s only counts them for the new revision. "+
		"To keep them, if that WAL still exists, use: %s", path, hint.Path(dir), hint.SnapshotX("salvage", dir).Flag("o", "salvaged.db"))
}
