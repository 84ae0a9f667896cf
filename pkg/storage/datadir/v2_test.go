package datadir_test

import (
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap/snappb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestV2KeysAreUnknown checks that V2Keys reports a raft snapshot that it needs, but cannot read.
func TestV2KeysAreUnknown(t *testing.T) {
	t.Parallel()
	encode := func(index uint64, store string) []byte {
		snap := &raftpb.Snapshot{Data: []byte(store), Metadata: &raftpb.SnapshotMetadata{Index: &index}}
		data, err := proto.Marshal(snap)
		kit.Must(t, err)
		sum := crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))
		file, err := proto.Marshal(&snappb.Snapshot{Crc: &sum, Data: data})
		kit.Must(t, err)
		return file
	}
	const withKey = `{"Root": {"Children": {"1": {"Children": {"key": {}}}}}}`
	for name, tc := range map[string]struct {
		newest []byte // nil: a directory
		first  uint64 // of the log
		want   string
	}{
		"no keys":    {encode(20, "{}"), 12, ""},
		"no store":   {encode(20, ""), 12, ""},
		"keys":       {encode(20, withKey), 12, "HAS KEYS"},
		"unreadable": {nil, 12, "it is unknown"},
		"empty":      {[]byte{}, 12, "it is unknown"},
		"damaged":    {[]byte("damaged"), 12, "it is unknown"},
		"not needed": {[]byte("damaged"), 11, ""},
	} {
		d := datadir.Dir{SnapDir: datadir.SnapDir(filepath.Join(t.TempDir(), "copy [1]"))} // the name is not a pattern
		writeFile(t, filepath.Join(d.SnapDir, datadir.SnapName(2, 10)), encode(10, "{}"))
		if path := filepath.Join(d.SnapDir, datadir.SnapName(2, 20)); tc.newest == nil {
			kit.Must(t, os.Mkdir(path, 0o700))
		} else {
			writeFile(t, path, tc.newest)
		}
		got := d.V2Keys(&datadir.Info{FirstIndex: tc.first})
		if !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
