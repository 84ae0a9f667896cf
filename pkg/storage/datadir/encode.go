package datadir

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"path"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap/snappb"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/membership"
)

// EncodeSnap returns the raft snapshot of a new member of c, for the file SnapName(InitialTerm,
// InitialIndex(c)). It is the same for every member. etcd 3.4 and 3.5 read the members from it, etcd 3.6 only
// which of them vote, and etcd 3.7 ignores it.
func EncodeSnap(c *membership.Cluster) ([]byte, error) {
	store, err := encodeV2Store(c)
	if err != nil {
		return nil, fmt.Errorf("encode the members of a raft snapshot: %w", err)
	}

	data, err := marshal(&raftpb.Snapshot{
		Data: store,
		Metadata: &raftpb.SnapshotMetadata{
			ConfState: confState(c),
			Index:     new(InitialIndex(c)),
			Term:      new(uint64(InitialTerm)),
		},
	})
	if err != nil {
		return nil, fmt.Errorf("encode a raft snapshot: %w", err)
	}
	return marshal(&snappb.Snapshot{Crc: new(crc32.Checksum(data, castagnoli())), Data: data})
}

// v2Store is the JSON of etcd's v2 store. etcd still uses it for the members, with one directory per member
// in /0/members. Files written by etcd also contain the history and statistics of the store. Without them,
// etcd starts with an empty history.
type v2Store struct {
	Root           *v2Node
	CurrentIndex   uint64
	CurrentVersion int
}

// v2Node is a directory, with Children, or a key, with a Value.
type v2Node struct {
	Path          string
	CreatedIndex  uint64
	ModifiedIndex uint64
	ExpireTime    time.Time // zero: never
	Value         string
	Children      map[string]*v2Node
}

func encodeV2Store(c *membership.Cluster) ([]byte, error) {
	root := newV2Dir("/", 0)
	cluster := root.add("0", newV2Dir("/0", 0))
	root.add("1", newV2Dir("/1", 0)) // for keys of clients of the v2 API
	members := cluster.add("members", newV2Dir("/0/members", 1))

	for i, m := range c.Members {
		attributes, err := raftAttributes(m)
		if err != nil {
			return nil, err
		}

		index := uint64(i + 1)
		id := strconv.FormatUint(m.ID, 16)
		dir := members.add(id, newV2Dir(path.Join(members.Path, id), index))
		dir.add("raftAttributes", newV2Key(path.Join(dir.Path, "raftAttributes"), attributes, index))
	}
	return json.Marshal(&v2Store{Root: root, CurrentIndex: InitialIndex(c), CurrentVersion: 2})
}

// raftAttributes returns the attributes of a member that has not started yet. When it starts, it publishes
// its name and client URLs.
func raftAttributes(m membership.Member) (string, error) {
	b, err := json.Marshal(struct {
		PeerURLs []string `json:"peerURLs"`
		Learner  bool     `json:"isLearner,omitempty"`
	}{m.PeerURLs, m.Learner})
	return string(b), err
}

func newV2Dir(at string, index uint64) *v2Node {
	return &v2Node{Path: at, CreatedIndex: index, ModifiedIndex: index, Children: map[string]*v2Node{}}
}

func newV2Key(at, value string, index uint64) *v2Node {
	return &v2Node{Path: at, CreatedIndex: index, ModifiedIndex: index, Value: value}
}

func (n *v2Node) add(name string, child *v2Node) *v2Node {
	n.Children[name] = child
	return child
}

// InitialTerm is the term of the raft snapshot at which the log of a new member begins.
const InitialTerm = 1

// InitialIndex returns the index of that raft snapshot: the number of entries that would have added the
// members of c. It is also the consistent index of the db.
func InitialIndex(c *membership.Cluster) uint64 { return uint64(len(c.Members)) }

// EncodeWAL returns the first segment of the log of a member of c, for the file WALName(0, 0). It contains
// the IDs of the member and of the cluster, and refers to the raft snapshot of EncodeSnap.
//
// It contains no entries. etcdutl, in contrast, writes a log that begins with the entries that add the
// members. etcd 3.4 to 3.6 also start with such a log if the db is missing, and then have no keys. If the log
// begins at a raft snapshot, all versions refuse to start without the other files.
func EncodeWAL(c *membership.Cluster, memberID uint64) ([]byte, error) {
	if !hasMember(c, memberID) {
		return nil, fmt.Errorf("%w: no member has the ID %x", membership.ErrInvalid, memberID)
	}

	w := &walEncoder{}
	w.record(recordCRC, nil)
	w.message(recordMetadata, Metadata{MemberID: memberID, ClusterID: c.ID}.message())
	w.message(recordSnapshot, &walpb.Snapshot{
		Index:     new(InitialIndex(c)),
		Term:      new(uint64(InitialTerm)),
		ConfState: confState(c),
	})
	w.message(recordState, &raftpb.HardState{
		Term:   new(uint64(InitialTerm)),
		Vote:   new(c.Voters()[0]),
		Commit: new(InitialIndex(c)),
	})
	return w.buf, w.err
}

// EncodeJoiningWAL returns the first segment of the log of a member that was just added to a running cluster.
// The member itself would write the same at its first start. With only this file, an etcd joins the cluster,
// even if its flags tell it to create a new one.
func EncodeJoiningWAL(m Metadata) ([]byte, error) {
	w := &walEncoder{}
	w.record(recordCRC, nil)
	w.message(recordMetadata, m.message())
	w.message(recordSnapshot, &walpb.Snapshot{Index: new(uint64(0)), Term: new(uint64(0))})
	return w.buf, w.err
}

func hasMember(c *membership.Cluster, id uint64) bool {
	for _, m := range c.Members {
		if m.ID == id {
			return true
		}
	}
	return false
}

func confState(c *membership.Cluster) *raftpb.ConfState {
	return &raftpb.ConfState{Voters: c.Voters(), Learners: c.Learners()}
}

// marshal always encodes m to the same bytes, so that the results of a restore on several hosts can be
// compared.
func marshal(m proto.Message) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// walEncoder builds a segment in memory. It keeps the first error.
type walEncoder struct {
	buf []byte
	crc uint32
	err error
}

func (w *walEncoder) message(kind int64, m proto.Message) {
	data, err := marshal(m)
	if err != nil && w.err == nil {
		w.err = fmt.Errorf("encode a WAL record of type %d: %w", kind, err)
	}
	w.record(kind, data)
}

func (w *walEncoder) record(kind int64, data []byte) {
	w.crc = crc32.Update(w.crc, castagnoli(), data)
	rec, err := marshal(&walpb.Record{Type: &kind, Crc: &w.crc, Data: data})
	if err != nil && w.err == nil {
		w.err = fmt.Errorf("encode a WAL record of type %d: %w", kind, err)
	}
	w.buf = appendFrame(w.buf, rec)
}

// Types of log records, as in etcd's package wal.
const (
	recordMetadata = 1
	recordEntry    = 2
	recordState    = 3
	recordCRC      = 4
	recordSnapshot = 5
)

const (
	frameHeader = 8                 // size of the length field of a frame, in bytes
	frameLength = uint64(1)<<56 - 1 // the bits of the length field that contain the length of the record
)

// castagnoli returns the table for all checksums in a data directory. The standard library creates it only
// once.
func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

func appendFrame(b, record []byte) []byte {
	length := uint64(len(record))
	padding := -len(record) & 7
	if padding > 0 {
		length |= uint64(0x80|padding) << 56
	}
	b = binary.LittleEndian.AppendUint64(b, length)
	b = append(b, record...)
	return append(b, make([]byte, padding)...)
}

// splitLength returns the length of the record and of the padding from the length field of a frame.
func splitLength(field uint64) (record, padding int64) {
	if field>>63 == 1 {
		padding = int64(field >> 56 & 7)
	}
	return int64(field & frameLength), padding
}

// Metadata identifies the member and the cluster to which a log belongs.
type Metadata struct {
	MemberID  uint64
	ClusterID uint64
}

func (m Metadata) message() *etcdserverpb.Metadata {
	return &etcdserverpb.Metadata{NodeID: &m.MemberID, ClusterID: &m.ClusterID}
}
