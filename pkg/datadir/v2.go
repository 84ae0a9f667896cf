package datadir

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcd-restore/etcd-restore/internal/hint"
)

// V2Keys returns instructions to read the keys that clients have stored with etcd's v2 API, or "" if there
// are none. etcd 3.4 and 3.5 have that API if they run with --enable-v2. They store its keys in raft
// snapshots and in the log, but never in the db, so that no snapshot of the member contains them.
func (d *Dir) V2Keys(log *Info) string {
	index, root := storedV2(d.SnapDir)
	if log.lastV2Write <= index && !root.Children["1"].hasKey() {
		return ""
	}
	member := filepath.Dir(d.SnapDir)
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
func storedV2(snapDir string) (index uint64, root storedNode) {
	files, _ := filepath.Glob(filepath.Join(snapDir, "*-*.snap"))
	for _, file := range slices.Backward(files) {
		var store struct{ Root storedNode }
		snap, err := readSnap(file)
		if err == nil && json.Unmarshal(snap.Data, &store) == nil {
			return snap.GetMetadata().GetIndex(), store.Root
		}
	}
	return 0, root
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
