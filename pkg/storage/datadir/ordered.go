package datadir

import (
	"errors"
	"io"

	"go.etcd.io/raft/v3/raftpb"
)

// ordered reads a log so that a snapshot from the leader always precedes the entries after it.
//
// A follower can get the snapshot and these entries in one step of raft. If one of the entries is committed,
// etcd 3.4 (since 3.4.21) and 3.5 (since 3.5.5) write the entries and the state first, and then the snapshot.
// See shouldWaitWALSync in their source.
type ordered struct {
	reader *Reader

	last  *raftpb.Entry     // the previous entry; nil: none
	held  *Record           // the entry that the next call returns; nil: none
	late  map[uint64]Record // snapshots after the current write, by index; nil: not searched yet
	moved map[Position]bool // snapshots that were already returned
}

func inOrder(r *Reader) *ordered { return &ordered{reader: r, moved: map[Position]bool{}} }

// next is like Reader.Next. A snapshot that it returns early has the position of the entry after it.
func (o *ordered) next() (Record, error) {
	if held := o.held; held != nil {
		o.held = nil
		return *held, nil
	}

	rec, err := o.reader.Next()
	for err == nil && rec.Snapshot != nil && o.moved[rec.Pos] {
		rec, err = o.reader.Next()
	}
	if rec.State != nil {
		o.late = nil
	}

	if err != nil {
		return rec, err
	}
	if rec.Entry == nil {
		return rec, nil
	}

	before := rec.Entry.GetIndex() - 1
	continues := before == o.last.GetIndex() && rec.Entry.GetTerm() == o.last.GetTerm()
	o.last = rec.Entry
	if continues || before == 0 {
		return rec, nil
	}

	if o.late == nil {
		if o.late, err = lateSnapshots(o.reader); err != nil {
			return Record{}, err
		}
	}
	snap, ok := o.late[before]
	if !ok || o.moved[snap.Pos] {
		return rec, nil
	}

	o.held = new(rec)
	o.moved[snap.Pos] = true
	return Record{Pos: rec.Pos, Snapshot: snap.Snapshot}, nil
}

// lateSnapshots returns the snapshots between the current write of r and the next entries, if the log has
// committed an entry after them. It does not change the position of r.
func lateSnapshots(r *Reader) (map[uint64]Record, error) {
	ahead, err := r.fork()
	if err != nil {
		return nil, err
	}
	defer ahead.Close()

	late := map[uint64]Record{}
	var state *raftpb.HardState // ends the write
	for {
		rec, err := ahead.Next()
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, ErrCorrupt): // r reports the damage when it reaches it
			return late, nil
		case err != nil:
			return nil, err
		case rec.Entry != nil && state != nil:
			return late, nil
		case rec.State != nil:
			state = rec.State
		case rec.Snapshot != nil && rec.Snapshot.GetIndex() < state.GetCommit():
			late[rec.Snapshot.GetIndex()] = rec
		}
	}
}
