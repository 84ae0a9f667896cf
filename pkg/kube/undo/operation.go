package undo

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// operation is one command of Helm: install, upgrade, rollback or uninstall. It begins when Helm writes a busy record,
// and ends when that record gets its final status or is deleted.
type operation struct {
	begin, end int64  // revisions; end is math.MaxInt64 if it has not ended
	status     string // of the busy record; "" if that cannot be read
	result     string // the final status; "" if there is none, or it cannot be read
}

// contains reports whether the operation was in progress at a revision.
func (op operation) contains(revision int64) bool { return op.begin <= revision && revision < op.end }

func (op operation) isFailedUpgrade() bool {
	return op.status == "pending-upgrade" && op.result == "failed"
}

// isBusy reports whether a record with this status belongs to an operation in progress.
func isBusy(status string) bool {
	return status == "uninstalling" || strings.HasPrefix(status, "pending-")
}

// operations contains the operations of each release, the oldest first.
type operations map[release][]operation

// at returns the operation of a release that was in progress at a revision.
func (all operations) at(r release, revision int64) (operation, bool) {
	for _, op := range all[r] {
		if op.contains(revision) {
			return op, true
		}
	}
	return operation{}, false
}

// operations reads the operations of some releases from the history.
func (s Snapshot) operations(ctx context.Context, wanted map[release]bool) (operations, error) {
	if len(wanted) == 0 {
		return nil, nil
	}

	all := operations{}
	later := map[string]operation{} // by key: the end and the result for an older version of the record
	err := s.Index.History(ctx, func(e kubeobject.Entry, deleted bool) error {
		r, _, is := recordOf(e.Path)
		if !is || !wanted[r] {
			return nil
		}

		op, rewritten := later[e.Key]
		op.status = ""
		if !rewritten {
			op.end = math.MaxInt64
		}

		busy := false
		if !deleted {
			m, err := s.Index.Metadata(e)
			if err == nil {
				op.status = m.Labels["status"]
			} else if ofDatabase(err) != nil {
				return err
			}
			presumedPending := err != nil && rewritten && e.Mod == e.Create // Helm creates each record as pending
			busy = isBusy(op.status) || presumedPending
		}

		if !busy {
			later[e.Key] = operation{end: e.Mod, result: op.status}
			return nil
		}

		op.begin = e.Create
		if op.status == "uninstalling" {
			op.begin = e.Mod
			later[e.Key] = operation{end: e.Mod}
		}
		all[r] = append(all[r], op)
		return nil
	})

	for r := range all {
		all[r] = joined(all[r])
	}
	return all, err
}

// joined sorts the operations of a release, and joins the parts of each: hooks write a record again, and Helm can roll
// back an upgrade that has failed. An operation that was killed ends when the next one begins.
func joined(parts []operation) (ops []operation) {
	slices.SortFunc(parts, func(a, b operation) int { return cmp.Compare(a.begin, b.begin) })
	for _, op := range slices.Compact(parts) {
		if len(ops) > 0 {
			before := &ops[len(ops)-1]
			continued := before.end == op.begin && before.status == op.status
			rolledBack := before.isFailedUpgrade() && op.status == "pending-rollback"
			if continued || rolledBack {
				before.end = op.end
				before.result = op.result
				continue
			}
			before.end = min(before.end, op.begin)
		}
		ops = append(ops, op)
	}
	return ops
}

// withoutBookkeeping removes the events in which Helm completes its record. It marks the other events that are only
// part of Helm's procedure, and not what the user has asked for.
func (all operations) withoutBookkeeping(events []*past) []*past {
	return slices.DeleteFunc(events, func(p *past) bool {
		op, born := all.at(p.release, p.created)
		inOne := born && p.until <= op.end
		switch {
		case isRecord(p.Path) && !p.deleted:
			return inOne
		case isRecord(p.Path): // --history-max deletes old records
			p.incidental = p.marked == 0 && (inOne || p.labels["status"] == "superseded" || p.labels["status"] == "failed")
		case p.hook: // it does not name its release
			for r := range all {
				if _, inside := all.at(r, p.until); inside && p.missing {
					p.incidental = true
				}
			}
		case born && op.isFailedUpgrade(): // --cleanup-on-fail deletes it later
			p.incidental = p.deleted || inOne
		case inOne && op.result != "":
			p.incidental = true
		}
		return false
	})
}

// lastChange sorts some events. If Helm has made the last one, it returns a change of that operation, and otherwise nil.
func (all operations) lastChange(ends []*past) *past {
	slices.SortFunc(ends, func(a, b *past) int { return cmp.Compare(b.until, a.until) })
	op, byHelm := all.at(ends[0].release, ends[0].until)
	if !byHelm || ends[0].deleted {
		return nil
	}
	for _, p := range ends { // the name of a record tells the user least
		if p.release == ends[0].release && op.contains(p.until) && !isRecord(p.Path) {
			return p
		}
	}
	return ends[0]
}

// before moves a moment in front of the operations that were in progress at it. It stops if the history does not
// reach back that far, or if the earlier state lacks an object or a version that an event in ends has destroyed.
func (all operations) before(m Moment, ends []*past, compacted int64) Moment {
	releases := slices.SortedFunc(maps.Keys(all), func(a, b release) int { return cmp.Compare(a.String(), b.String()) })
	for moved := true; moved; {
		moved = false
		for _, r := range releases {
			op, inside := all.at(r, m.Revision)
			lacks := func(p *past) bool {
				if !p.whole || p.until <= m.Revision || p.from > m.Revision {
					return false
				}
				createdSince := p.created >= op.begin
				changedOutsideRelease := p.release != r && p.written >= op.begin
				return createdSince || changedOutsideRelease
			}

			if inside && op.begin > compacted && !slices.ContainsFunc(ends, lacks) {
				m.Revision = op.begin - 1
				m.Release = r.String()
				moved = true
			}
		}
	}
	return m
}
