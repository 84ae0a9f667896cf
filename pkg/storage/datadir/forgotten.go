package datadir

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Forgotten reports whether a member has lost its data, and was started again with an empty directory, for
// example after its disk was replaced. etcd lets such a member vote, although it no longer has the entries
// that it had acknowledged. walDir is the directory of its log, or "" if that is in dir.
//
// A member publishes its name with a log entry when it starts. If this entry is from an earlier term than the
// beginning of the member's log, other members have sent it. So the member had already been running before
// its log began.
//
// If the leader has sent a snapshot instead of the entries, Forgotten checks whether it contains the name.
// This is a strong sign, but not a proof, because a new voting member can have published its name just before
// the snapshot. Once etcd has removed the first segment of the log, or that snapshot, Forgotten returns false.
//
// An error means that the answer is unknown. It is an [fs.PathError] if that snapshot is unreadable or damaged.
func Forgotten(dir, walDir string) (bool, error) {
	files := MemberDirOf(dir)
	if walDir == "" {
		walDir = files.WAL()
	}

	r, err := NewReader(walDir)
	if err != nil {
		return false, err
	}
	defer r.Close()
	if r.rest[0].seq != 0 {
		return false, nil
	}

	first := r.rest[0].file
	records := inOrder(r)
	var member uint64
	var began uint64 // the term in which the log begins

	for {
		record, err := records.next()
		if errors.Is(err, io.EOF) {
			return false, nil
		}
		if err != nil {
			return false, err
		}

		switch {
		case record.Pos.File != first:
			return false, nil
		case record.Metadata != nil:
			member = record.Metadata.MemberID
		case record.State != nil && began == 0:
			began = record.State.GetTerm()
		case record.Snapshot.GetIndex() > 0: // the leader has sent it instead of the entries
			known, err := knownBefore(files.Snap(), record.Snapshot, member)
			if err != nil {
				return false, &fs.PathError{Op: "check for an earlier loss of data in", Path: dir, Err: err}
			}
			return known, nil
		case record.Entry == nil:
		case record.Entry.GetTerm() >= began: // the entry is not older than the log; began is 0 if the log of a new cluster begins with entries
			return false, nil
		case publisher(record.Entry.Data) == member:
			return true, nil
		}
	}
}

// knownBefore reports whether a raft snapshot contains the name of a member. It returns false for a learner,
// because a learner has just joined, and may have published its name just before the snapshot.
func knownBefore(snapDir string, snap *walpb.Snapshot, id uint64) (bool, error) {
	path := filepath.Join(snapDir, SnapName(snap.GetTerm(), snap.GetIndex()))
	stored, root, err := readV2(path)
	switch {
	case errors.Is(err, fs.ErrNotExist): // etcd keeps only its last snapshots
		return false, nil
	case err != nil:
		return false, err
	case slices.Contains(stored.GetMetadata().GetConfState().GetLearners(), id):
		return false, nil
	}
	named := func(m schema.Member) bool { return m.ID == id && m.Name != "" }
	return slices.ContainsFunc(membersOf(root), named), nil
}

// publisher returns the ID of the member that publishes its name with a request, or 0 for any other request.
func publisher(request []byte) uint64 {
	if m, ok := published(request); ok {
		return m.ID
	}

	const attributes, member = 1301, 1 // field numbers in InternalRaftRequest and in ClusterMemberAttrSetRequest
	for len(request) > 0 {
		number, kind, n := protowire.ConsumeTag(request)
		if n < 0 {
			return 0
		}
		request = request[n:]
		if n = protowire.ConsumeFieldValue(number, kind, request); n < 0 {
			return 0
		}

		if number == attributes && kind == protowire.BytesType {
			set, _ := protowire.ConsumeBytes(request)
			if number, kind, n := protowire.ConsumeTag(set); n > 0 && number == member && kind == protowire.VarintType {
				id, _ := protowire.ConsumeVarint(set[n:])
				return id
			}
		}
		request = request[n:]
	}
	return 0
}
