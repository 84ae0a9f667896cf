package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// V2Keys returns instructions to read the keys that clients have stored with etcd's v2 API, or "" if there
// are none. etcd 3.4 and 3.5 have that API if they run with --enable-v2. They store its keys in raft
// snapshots and in the log, but never in the db, so that no snapshot of the member contains them.
//
// If a raft snapshot cannot be read, and the log does not reach back to an earlier one, it is unknown whether there
// are such keys. V2Keys then returns a warning with the reason.
func (d *Dir) V2Keys(log *Info) string {
	index, root, skipped := storedV2(d.SnapDir)
	member := filepath.Dir(d.SnapDir)
	if log.lastV2Write <= index && !root.Children["1"].hasKey() {
		if skipped == nil || log.FirstIndex <= index+1 {
			return ""
		}
		return fmt.Sprintf("it is unknown whether %s has keys of etcd's v2 API, which no snapshot contains: %v. "+
			"If etcd ran with --enable-v2, keep this directory", filepath.Dir(member), skipped)
	}

	command := "mkdir -m 700 v2.etcd && cp -a " + hint.Path(member) + " v2.etcd/member"
	if d.WALDir != filepath.Join(member, "wal") {
		command += " && cp -aT " + hint.Path(d.WALDir) + " v2.etcd/member/wal"
	}
	return fmt.Sprintf("%s HAS KEYS OF ETCD'S V2 API, which no snapshot contains: keep this directory until you have copied them. "+
		"To read them, start etcd on a copy, with the same version that was running, 3.4 or 3.5: "+
		"%s && etcd --data-dir v2.etcd --force-new-cluster --enable-v2 --listen-peer-urls http://127.0.0.1:12380 --listen-client-urls %[3]s --advertise-client-urls %[3]s; "+
		"then, in another shell: curl -o v2.json '%[3]s/v2/keys/?recursive=true'", filepath.Dir(member), command, "http://127.0.0.1:12379")
}

// storedV2 returns etcd's v2 store from the newest raft snapshot that can be read, and the index of that
// snapshot. Both are zero if there is none. etcd 3.6 and older write the store.
// skipped is the error of a newer snapshot that cannot be read.
func storedV2(snapDir string) (index uint64, root storedNode, skipped error) {
	files, skipped := os.ReadDir(snapDir)
	if errors.Is(skipped, fs.ErrNotExist) {
		return 0, root, nil
	}

	for _, file := range slices.Backward(files) {
		if is, _ := filepath.Match("*-*.snap", file.Name()); !is { // the pattern is valid
			continue
		}

		snap, store, err := readV2(filepath.Join(snapDir, file.Name()))
		if skipped == nil {
			skipped = err
		}
		if err == nil && len(snap.Data) > 0 {
			return snap.GetMetadata().GetIndex(), store, skipped
		}
	}
	return 0, root, skipped
}

// readV2 returns a raft snapshot and its v2 store, which is empty if an intact snapshot has none.
func readV2(path string) (*raftpb.Snapshot, storedNode, error) {
	snap, err := readSnap(path)
	if err != nil {
		return snap, storedNode{}, err
	}
	if len(snap.Data) == 0 && snap.GetMetadata().GetIndex() > 0 {
		return snap, storedNode{}, nil
	}
	var store struct{ Root storedNode }
	if err := json.Unmarshal(snap.Data, &store); err != nil {
		return nil, storedNode{}, fmt.Errorf("%w: raft snapshot %s: %w", ErrCorrupt, path, err)
	}
	return snap, store.Root, nil
}

// storedNode is a directory of the v2 store or, if Children is nil, a key.
type storedNode struct {
	Value    string
	Children map[string]storedNode
}

func (n storedNode) hasKey() bool {
	for _, child := range n.Children {
		if child.Children == nil || child.hasKey() {
			return true
		}
	}
	return false
}

// writesV2 reports whether an entry contains a request of the v2 API to write a key. The request is an
// etcdserverpb.Request, in which the method follows the ID. Keys in /0 belong to etcd itself, keys in /1 to
// clients.
func writesV2(request []byte) bool {
	_, _, id := protowire.ConsumeField(request)
	if id < 0 {
		return false
	}
	number, kind, tag := protowire.ConsumeTag(request[id:])
	if number != 2 || kind != protowire.BytesType {
		return false
	}
	method, _ := protowire.ConsumeBytes(request[id+tag:])
	return (string(method) == "PUT" || string(method) == "POST") && bytes.Contains(request, []byte("/1/"))
}
