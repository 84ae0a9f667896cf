package etcdtest

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v2store"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// segmentSize is the size in bytes to which etcd preallocates a segment. Some tests change wal.SegmentSizeBytes.
const segmentSize = 64_000_000

// age writes old data for all members, if this is the first start in the cluster and no member has data. The IDs are
// those that etcd would choose. It uses none of the product's code, so that tests can judge that code.
func (c *Cluster) age(t T, v Version, etcd string) {
	t.Helper()
	if c.cfg.Fresh != "" || slices.ContainsFunc(c.Members, (*Member).used) {
		return
	}
	urls, err := types.NewURLsMap(c.InitialCluster())
	must(t, err)
	cluster, err := membership.NewClusterFromURLsMap(zap.NewNop(), c.cfg.Token, urls)
	must(t, err)
	founders := cluster.Members()
	for _, f := range founders {
		i := slices.IndexFunc(c.Members, func(m *Member) bool { return m.Name == f.Name })
		f.ClientURLs = []string{c.Members[i].ClientURL}
	}
	a := loadAged(t, v, etcd)
	a.setMembers(t, founders)
	for _, m := range c.Members {
		snapDir := datadir.ToSnapDir(m.DataDir)
		must(t, os.MkdirAll(snapDir, 0o700), os.MkdirAll(m.walDir(), 0o700))
		must(t, snap.New(zap.NewNop(), snapDir).SaveSnap(a.Snapshot))
		a.writeDB(t, datadir.ToBackendFileName(m.DataDir), founders)
		id := cluster.MemberByName(m.Name).ID
		a.writeLog(t, m.walDir(), &pb.Metadata{NodeID: new(uint64(id)), ClusterID: new(uint64(cluster.ID()))})
	}
}

// used reports whether the member was started before, or a test has put something in the place of its data.
func (m *Member) used() bool {
	log, _ := os.ReadDir(m.walDir()) // it may be missing
	return m.proc != nil || exists(datadir.ToMemberDir(m.DataDir)) || len(log) > 0
}

func (m *Member) walDir() string { return cmp.Or(m.WALDir, datadir.ToWALDir(m.DataDir)) }

// setMembers replaces the member in the raft snapshot.
func (a *aged) setMembers(t T, members []*membership.Member) {
	t.Helper()
	state, store := a.Snapshot.Metadata.ConfState, v2store.New()
	must(t, store.Recovery(a.Snapshot.Data))
	_, err := store.Delete(membership.MemberStoreKey(types.ID(state.Voters[0])), true, true)
	must(t, err)
	membership.NewClusterFromMembers(zap.NewNop(), 0, members).Store(store)
	a.Snapshot.Data, err = store.Save()
	must(t, err)
	state.Voters = nil
	for _, m := range members {
		state.Voters = append(state.Voters, uint64(m.ID))
	}
}

// writeDB writes the database, and replaces its member. Like etcd, it stores no list of the free pages.
func (a *aged) writeDB(t T, path string, members []*membership.Member) {
	t.Helper()
	must(t, os.WriteFile(path, a.DB, 0o600), os.Truncate(path, a.DBSize))
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true, NoFreelistSync: true})
	must(t, err)
	must(t, db.Update(func(tx *bolt.Tx) error {
		listed, meta := tx.Bucket([]byte("members")), tx.Bucket([]byte("meta"))
		old, _ := listed.Cursor().First()
		err := listed.Delete(old)
		for _, m := range members {
			err = errors.Join(err, putJSON(listed, m.ID.String(), m))
		}
		if meta.Get([]byte("confState")) != nil { // since etcd 3.5
			err = errors.Join(err, putJSON(meta, "confState", a.Snapshot.Metadata.ConfState))
		}
		return err
	}), db.Close())
}

func putJSON(b *bolt.Bucket, key string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return b.Put([]byte(key), text)
}

// writeLog writes the second segment of a log, with the records in etcd's order. The package wal would only begin a
// second segment after 64 MB, or after a change of a variable that all tests of a process share.
func (a *aged) writeLog(t T, dir string, ids *pb.Metadata) {
	t.Helper()
	at := a.Snapshot.Metadata
	s := segment{crc: 0xa6ed} // the checksum of the purged segment; any value but zero
	commit := func(index uint64) {
		s.add(t, wal.StateType, &raftpb.HardState{Term: at.Term, Vote: &at.ConfState.Voters[0], Commit: &index})
	}
	s.add(t, wal.CrcType, nil)
	s.add(t, wal.MetadataType, ids)
	commit(purgedEntries)
	for _, e := range a.Entries {
		s.add(t, wal.EntryType, e)
		commit(e.GetIndex())
		if e.GetIndex() == at.GetIndex() {
			record := &walpb.Snapshot{Index: at.Index, Term: at.Term, ConfState: at.ConfState}
			if a.Version == V34 {
				record.ConfState = nil
			}
			s.add(t, wal.SnapshotType, record)
		}
	}
	path := filepath.Join(dir, fmt.Sprintf("%016x-%016x.wal", 1, purgedEntries+1))
	must(t, os.WriteFile(path, s.frames, 0o600), os.Truncate(path, segmentSize))
}

// segment is the content of a file of the log.
type segment struct {
	frames []byte
	crc    uint32 // of the data of all records so far
}

// add appends the frame of a record: its length, the record, and padding to a multiple of 8 bytes.
func (s *segment) add(t T, kind int64, content proto.Message) {
	t.Helper()
	data, err := proto.Marshal(content)
	must(t, err)
	s.crc = crc32.Update(s.crc, crc32.MakeTable(crc32.Castagnoli), data)
	record, err := proto.Marshal(&walpb.Record{Type: &kind, Crc: &s.crc, Data: data})
	must(t, err)
	length, padding := uint64(len(record)), -len(record)&7
	if padding > 0 {
		length |= uint64(0x80|padding) << 56
	}
	s.frames = slices.Concat(binary.LittleEndian.AppendUint64(s.frames, length), record, make([]byte, padding))
}
